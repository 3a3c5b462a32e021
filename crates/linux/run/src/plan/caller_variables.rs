//! The values that the caller's variables have for a run.

use std::collections::{BTreeMap, BTreeSet};

use quorate_base::Error;
use quorate_base::secrets::{self, labels_in, variable_of};

use super::Plan;

impl Plan {
    /// Whether the commands have the folder, the files and the variables of whoever runs the plan.
    pub(crate) fn runs_as_caller(&self) -> bool {
        self.front_end.inherited().is_some()
    }

    /// What such commands get of that environment, and from `--env`.
    pub(crate) fn caller_variables(&self) -> BTreeMap<String, String> {
        let Some(inherited) = self.front_end.inherited() else { return BTreeMap::new() };
        let mut variables = inherited.with_values(|name| self.value_of_caller(name));
        variables.extend(self.nodes.iter().flat_map(|node| node.environment.clone()));
        variables
    }

    pub(crate) fn value_of_caller(&self, name: &str) -> Option<String> {
        self.project.path.clone().filter(|_| name == "PATH").or_else(|| std::env::var(name).ok())
    }

    /// The variables whose values a test takes from whoever runs it.
    #[doc(hidden)]
    #[must_use]
    pub fn inherited_variables(&self) -> Vec<String> {
        self.front_end.inherited().into_iter().flat_map(|it| it.open_names()).cloned().collect()
    }

    /// Those, and the variables to whose values a repro file only refers.
    #[doc(hidden)]
    #[must_use]
    pub fn needed_variables(&self) -> Vec<String> {
        let mut names = BTreeSet::from_iter(self.inherited_variables());
        names.extend(self.secret_labels().iter().map(|label| variable_of(label).to_owned()));
        Vec::from_iter(names)
    }

    pub(crate) fn secret_labels(&self) -> Vec<String> {
        let text = serde_json::to_string(self).unwrap_or_default();
        let masked = secrets::known().mask_in_plan(&text).into_owned();
        labels_in(&masked).into_iter().map(str::to_owned).collect()
    }

    /// Writes the value of one of either kind into the plan.
    ///
    /// # Errors
    /// If the run does not inherit that variable.
    #[doc(hidden)]
    pub fn keep_variable(&mut self, name: &str) -> Result<(), Error> {
        let value = self.value_of_caller(name);
        let known = secrets::known();
        let labels = self.secret_labels();
        let own = labels.iter().filter(|label| variable_of(label) == name);
        let referred = Vec::from_iter(own.filter_map(|label| known.value(label)));
        // The value is to be stored whole, even if another secret is a part of it.
        let texts = Vec::from_iter(referred.iter().copied().chain(value.as_deref()));
        let secrets = known.list().iter().map(|(_, text, _)| text.as_str());
        let parts = secrets.filter(|part| texts.iter().any(|text| text.contains(part)));
        for text in texts.iter().copied().chain(parts) {
            secrets::learn(|known| known.store_in_plans(text));
        }
        let inherited = self.front_end.inherited_mut().filter(|it| it.names.contains(name));
        if inherited.is_none() && !referred.is_empty() {
            return Ok(());
        }
        let inherited = inherited.ok_or_else(|| {
            let what = format!("the run takes no variable {name:?} from its caller");
            Error::with_remedy(what, "give --env only the name of a variable that a test inherits")
        })?;
        inherited.fix(name, value);
        Ok(())
    }
}
