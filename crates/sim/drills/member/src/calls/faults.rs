//! The ways in which a member falls behind or loses its leader.

use quorate_drill_kit::Drill;
use quorate_member::Config;

use crate::harness::{Cluster, Delivery, SECOND, Traffic};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Fault {
    Delay(Traffic),
    Loss(Traffic),
    HeldDisk,
}

/// The faults under way, each with its member.
#[derive(Default)]
pub(super) struct Faults(Vec<(usize, Fault)>);

impl Faults {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn isolates(&self, node: usize) -> bool {
        self.0.contains(&(node, Fault::Loss(Traffic::All)))
    }

    pub(super) fn begin(&mut self, node: usize, cluster: &mut Cluster, drill: &mut Drill) {
        use Traffic::{All, Entries, Out, RequestsIn, RequestsOut};
        let fault = drill.weighted(&[
            (4, Fault::Loss(All)),
            (1, Fault::Loss(Out)),
            (1, Fault::Loss(Entries)),
            (2, Fault::Delay(Entries)),
            (1, Fault::Delay(RequestsIn)),
            (1, Fault::Delay(RequestsOut)),
            (1, Fault::HeldDisk),
        ]);
        cluster.note(drill, || format!("n{node} has the fault {fault:?}"));
        self.0.push((node, fault));
        self.take_effect(cluster);
    }

    pub(super) fn end_all(&mut self, cluster: &mut Cluster, drill: &mut Drill) {
        if !std::mem::take(&mut self.0).is_empty() {
            cluster.note(drill, || "all faults end".to_owned());
            self.take_effect(cluster);
        }
    }

    fn take_effect(&self, cluster: &mut Cluster) {
        for (index, node) in cluster.nodes.iter_mut().enumerate() {
            node.is_disk_held = self.0.contains(&(index, Fault::HeldDisk));
        }
        let faults = self.0.clone();
        cluster.network = Box::new(move |message| {
            let mut deliveries = faults.iter().filter_map(|(node, fault)| match fault {
                Fault::Delay(traffic) if traffic.includes(*node, message) => Some(Delivery::Hold),
                Fault::Loss(traffic) if traffic.includes(*node, message) => Some(Delivery::Drop),
                _ => None,
            });
            deliveries.next().unwrap_or(Delivery::Deliver)
        });
    }
}

/// Founders that have not started. Their periodic tasks are rare, since these drills wait for long.
pub(super) fn slow_cluster(size: usize, configure: &dyn Fn(&mut Config)) -> Cluster {
    let mut cluster = Cluster::stopped(size, configure);
    cluster.intervals.heartbeat = SECOND / 2;
    cluster.intervals.housekeeping = SECOND / 2;
    cluster.intervals.upkeep = SECOND;
    cluster
}
