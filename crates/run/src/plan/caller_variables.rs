//! The values that a test's variables have for a run.

use std::collections::BTreeMap;

use quorate_history::Error;

use super::Plan;

impl Plan {
    /// What a test gets of its caller's environment, and from `--env`. A cluster gets nothing.
    pub(crate) fn test_variables(&self) -> BTreeMap<String, String> {
        let Some(test) = &self.test else { return BTreeMap::new() };
        let mut variables = test.inherited.with_values(|name| self.value_of_caller(name));
        variables.extend(self.nodes.iter().flat_map(|node| node.environment.clone()));
        variables
    }

    pub(crate) fn value_of_caller(&self, name: &str) -> Option<String> {
        self.path.clone().filter(|_| name == "PATH").or_else(|| std::env::var(name).ok())
    }

    /// The variables whose values a test takes from whoever runs it.
    #[doc(hidden)]
    #[must_use]
    pub fn inherited_variables(&self) -> Vec<String> {
        self.test.iter().flat_map(|test| test.inherited.open_names()).cloned().collect()
    }

    /// Writes the caller's value of one of those into the plan.
    ///
    /// # Errors
    /// If the run does not inherit that variable.
    #[doc(hidden)]
    pub fn keep_variable(&mut self, name: &str) -> Result<(), Error> {
        let value = self.value_of_caller(name);
        let test = self.test.as_mut().filter(|test| test.inherited.names.contains(name));
        let test = test.ok_or_else(|| {
            let what = format!("the run takes no variable {name:?} from its caller");
            Error::with_remedy(what, "give --env only the name of a variable that a test inherits")
        })?;
        test.inherited.fix(name, value);
        Ok(())
    }
}
