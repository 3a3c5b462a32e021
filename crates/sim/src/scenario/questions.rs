//! The tables that a question about speed needs: `[regions]`, `[costs]` and `[targets]`.

use std::collections::BTreeMap;

use super::table_macro::{ms, table};
use crate::engine::document::{Misfit, misfit};
use crate::engine::quantity::{Bytes, Choices, single};
use crate::engine::{Fault, Nanos, ScheduledFault, Trigger};
use crate::schedule::{Costs, MAX_DELAY, Regions, Target};

table! {
    /// `[regions]`
    RegionsSpec {
        /// The region of each member and spare, from n0 on. A shorter list is repeated.
        ///
        /// Default: `["a", "b", "c"]`.
        members: Choices<String> = Choices::new(["a", "b", "c"].map(str::to_owned).into()),
        /// What a message from one region to another takes longer, one way.
        ///
        /// Default: `"30ms"`.
        delay: Nanos = ms(30) => "single",
        /// Replaces `delay` for single pairs of regions, as in `between.a.c = "80ms"`.
        #[cfg_attr(test, schemars(with = "BTreeMap<String, BTreeMap<String, String>>"))]
        between: BTreeMap<String, BTreeMap<String, Delay>> = BTreeMap::new(),
    }
}

/// A single time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Deserialize)]
pub(crate) struct Delay(#[serde(deserialize_with = "single")] Nanos);

impl RegionsSpec {
    fn names(&self) -> Vec<&String> {
        let mut names = Vec::from_iter(self.members.all());
        names.sort();
        names.dedup();
        names
    }

    pub(super) fn check(&self) -> Result<(), Misfit> {
        let names = self.names();
        let pairs = self.between.iter().flat_map(|(one, row)| row.iter().map(move |it| (one, it)));
        for (one, (other, Delay(delay))) in pairs {
            let path = format!("regions.between.{one}.{other}");
            if let Some(name) = [one, other].into_iter().find(|name| !names.contains(name)) {
                let what = format!("no member is in the region '{name}'");
                return misfit(&path, what, "name one of regions.members");
            }
            if *delay > MAX_DELAY {
                return misfit(&path, format!("{delay} is too long"), "give at most 1h");
            }
        }
        if self.delay > MAX_DELAY {
            return misfit(
                "regions.delay",
                format!("{} is too long", self.delay),
                "give at most 1h",
            );
        }
        Ok(())
    }

    pub(crate) fn to_regions(&self) -> Regions {
        let names = self.names();
        let given = |from: &String, to: &String| Some(self.between.get(from)?.get(to)?.0);
        let delay = |from, to| {
            let usual = if from == to { Nanos::ZERO } else { self.delay };
            given(from, to).or_else(|| given(to, from)).unwrap_or(usual)
        };
        let number = |name| names.partition_point(|it| *it < name) as u32;
        Regions {
            members: self.members.all().iter().map(number).collect(),
            delays: names
                .iter()
                .map(|from| names.iter().map(|to| delay(from, to)).collect())
                .collect(),
        }
    }
}

table! {
    /// `[costs]`
    CostsSpec {
        /// How long a member is busy with each message that it sends or receives.
        ///
        /// Default: `"20us"`.
        message: Nanos = Nanos::from_micros(20) => "single",
        /// How much a member can send in a second, to all of its peers together.
        ///
        /// Default: `"120MiB"`.
        network: Bytes = Bytes(120 << 20) => "single",
        /// How much a member can write in a second to its log, and again to its store.
        ///
        /// Default: `"250MiB"`.
        disk: Bytes = Bytes(250 << 20) => "single",
    }
}

impl CostsSpec {
    pub(super) fn check(&self) -> Result<(), Misfit> {
        for (path, Bytes(bytes)) in [("costs.network", self.network), ("costs.disk", self.disk)] {
            if bytes == 0 {
                return misfit(path, "this lets nothing through", "give at least 1B");
            }
        }
        if self.message > MAX_DELAY {
            return misfit("costs.message", "a message takes too long", "give at most 1h");
        }
        Ok(())
    }

    pub(crate) fn to_costs(&self) -> Costs {
        Costs { message: self.message, network_bytes: self.network.0, disk_bytes: self.disk.0 }
    }
}

table! {
    /// `[targets]`
    TargetsSpec {
        /// Whom each crash hits.
        crash: Option<Target> = None,
        /// Who is among the victims of each power loss.
        power_loss: Option<Target> = None,
        /// Whom each pause hits.
        pause: Option<Target> = None,
        /// Who is on the first side of each partition. The shape `"one"` cuts off just that member.
        partition: Option<Target> = None,
        /// Who is among the senders of each one-way fault. With the shape `"mute"` it is the only one.
        one_way: Option<Target> = None,
        /// Whose disk is slow.
        slow_disk: Option<Target> = None,
    }
}

impl TargetsSpec {
    /// Lets a fault wait for a step of its target, if its kind has one.
    pub(crate) fn aim(&self, scheduled: &mut ScheduledFault) {
        let target = match scheduled.fault {
            Fault::Crash { .. } => self.crash,
            Fault::PowerLoss { .. } => self.power_loss,
            Fault::Pause { .. } => self.pause,
            Fault::Partition { .. } => self.partition,
            Fault::OneWay { .. } => self.one_way,
            Fault::SlowDisk { .. } => self.slow_disk,
            _ => None,
        };
        if let Some(target) = target {
            scheduled.on = Some(Trigger { moment: target.name().to_owned(), times: 1 });
        }
    }
}
