//! What the author of a test has in place of quorate's flags: methods, and variables.
//!
//! quorate gets this list with each command, and words its advice by it. It leaves out advice about
//! any flag that is not listed here.

/// Each entry has a flag without its `--`, and what stands for it.
pub(crate) struct Vocabulary {
    methods: &'static [(&'static str, &'static str)],
    variables: &'static [(&'static str, &'static str)],
}

/// For `quorate crash`.
pub(crate) const STORAGE: Vocabulary = Vocabulary {
    methods: &[
        ("disk-states", "Storage::disk_states"),
        ("faults", "Storage::faults"),
        ("known-failure", "Storage::known_failure"),
        ("samples", "Storage::samples"),
    ],
    variables: &[("jobs", "QUORATE_JOBS")],
};

/// For `quorate run`.
pub(crate) const CLUSTER: Vocabulary = Vocabulary {
    methods: &[("known-failure", "Cluster::known_failure")],
    variables: &[("for", "QUORATE_FOR"), ("jobs", "QUORATE_JOBS")],
};

impl Vocabulary {
    /// The first words of a command line.
    pub(crate) fn arguments(&self) -> impl Iterator<Item = String> {
        let methods =
            self.methods.iter().map(|(flag, path)| format!("--test-method={flag}={path}"));
        let variables =
            self.variables.iter().map(|(flag, name)| format!("--test-variable={flag}={name}"));
        methods.chain(variables)
    }
}
