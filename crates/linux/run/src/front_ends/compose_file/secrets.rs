//! Learns which values of a Compose project no result may have.

use std::collections::BTreeSet;

use quorate_base::files;
use quorate_base::secrets::{self, variable_of};
use quorate_compose::{Content, Project};

use crate::secret_files::{self, Kind};

pub(super) fn learn(project: &Project) {
    let folder = &project.directory;
    let mut words = BTreeSet::new();
    for file in &project.files {
        let is_yaml = file.extension().is_some_and(|it| it == "yaml" || it == "yml");
        let is_document = is_yaml || *file == project.files[0];
        secret_files::read(folder, file, if is_document { Kind::Text } else { Kind::Variables });
        let text = files::read_lossy(file).unwrap_or_default();
        let own = text.split(|it: char| !it.is_ascii_alphanumeric() && it != '_');
        words.extend(own.map(str::to_owned));
    }
    let mounted = || project.services.iter().flat_map(|service| &service.secrets);
    for secret in mounted() {
        if let Content::File(path) = &secret.content {
            secret_files::read(folder, path, Kind::Secret);
        }
    }
    secrets::learn(|known| {
        // Whoever gives a value by a variable has chosen to keep it out of the Compose file.
        known.refer_in_plans(|label| words.contains(variable_of(label)));
        for secret in mounted() {
            if let Content::Text(text) = &secret.content {
                known.add_given(
                    &secret.target.file_name().unwrap_or_default().to_string_lossy(),
                    text,
                );
            }
        }
        let variables = project.services.iter().flat_map(|service| &service.environment);
        variables.for_each(|(name, value)| known.add_variable_of_program(name, value));
    });
}
