//! All that can be set for a server: its [`Options`], and the settings beyond them.

use crate::options::Options;

/// A server's settings. Begin with [`Settings::new`], and change fields from there.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Settings {
    /// The member's identity, addresses and limits.
    pub options: Options,
    /// Whether the member refuses a change of the members that may leave the cluster without a
    /// quorum.
    pub strict_reconfig_check: bool,
    /// Whether the member, as it starts, makes itself the only member of its cluster.
    pub force_new_cluster: bool,
}

impl Settings {
    /// These options, and etcd's defaults for the rest.
    #[must_use]
    pub fn new(options: Options) -> Settings {
        Settings { options, strict_reconfig_check: true, force_new_cluster: false }
    }

    /// A warning for each setting that gives up one of the cluster's guarantees.
    pub(crate) fn warnings(&self) -> impl Iterator<Item = &'static str> {
        let risks = [
            (
                !self.strict_reconfig_check,
                "--strict-reconfig-check=false: a change of the members may leave the cluster \
                 without a quorum",
            ),
            (
                self.force_new_cluster,
                "--force-new-cluster: this member becomes the only one of its cluster, and writes \
                 that only the others have are lost; keep them stopped, and leave the flag out at \
                 the next start",
            ),
        ];
        risks.into_iter().filter_map(|(is_set, warning)| is_set.then_some(warning))
    }
}
