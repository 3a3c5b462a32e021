//! The trait `Invariant`, and the views of a run that it receives.

use quorate_engine::Step;
use quorate_oracle::consensus::Checked;
use quorate_oracle::etcd_model::Model;
use quorate_vfs::MemDisk;

use super::shadow_logs::{Change, ShadowCluster};
use crate::nodes::{ClusterNode, ClusterView, MemberNode};
use crate::schedule::Schedule;

/// An invariant implements the methods that it needs. One that needs only `check`, and remembers
/// nothing, is a plain function. Mark `check` and `inspect` as `#[inline]`: in most steps they have
/// less to do than a call costs.
pub(super) trait Invariant {
    /// Judges a member's step by what it changed.
    fn check(&mut self, _: &Change<'_>, _: &ShadowCluster) -> Checked {
        Ok(())
    }

    /// Judges the same step with access to the member itself, once every `check` has passed.
    fn inspect(&mut self, _: &MemberStep<'_>, _: &Context<'_>) -> Checked {
        Ok(())
    }

    fn on(&mut self, _: ClusterEvent<'_>, _: &Context<'_>) -> Checked {
        Ok(())
    }

    /// The reference model, if this invariant keeps it.
    fn model(&self) -> Option<&Model> {
        None
    }
}

/// A running member after one of its steps.
#[derive(Clone, Copy)]
pub(super) struct MemberStep<'a> {
    pub(super) change: &'a Change<'a>,
    pub(super) node: &'a MemberNode,
    pub(super) disk: &'a MemDisk,
}

/// Events other than a member's steps. All but the last two concern the node of [`Context::step`].
#[derive(Clone, Copy)]
pub(crate) enum ClusterEvent<'a> {
    /// The member has started. The shadow is not updated yet; `check` and `inspect` follow.
    Started(&'a MemberNode),
    /// The member refuses to start, for this reason.
    Refused(&'a str),
    /// The member has crashed, lost power or halted.
    Stopped,
    /// The member's machine was replaced by one with an empty disk.
    Replaced,
    Damaged,
    /// A step of any node that is no member.
    ClientStep(&'a ClusterNode),
    /// The cluster has come to rest in a quiet phase.
    AtRest,
    /// The cluster has recovered. This is the time for full scans.
    End,
}

/// The run after its latest step.
pub(crate) struct Context<'a> {
    pub(crate) step: &'a Step,
    pub(crate) schedule: &'a Schedule,
    pub(crate) shadow: &'a ShadowCluster,
    pub(crate) cluster: &'a dyn ClusterView,
    pub(crate) history: &'a [quorate_history::Event],
}

impl Context<'_> {
    /// The index of the node that took the step.
    pub(super) fn member(&self) -> usize {
        self.step.node.index()
    }
}

impl<F: Fn(&Change<'_>, &ShadowCluster) -> Checked> Invariant for F {
    fn check(&mut self, change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
        self(change, shadow)
    }
}

/// The list of invariants is a nest of pairs, so that empty methods compile to nothing.
impl<A: Invariant, B: Invariant> Invariant for (A, B) {
    #[inline(always)]
    fn check(&mut self, change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
        self.0.check(change, shadow).and_then(|()| self.1.check(change, shadow))
    }

    #[inline(always)]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        self.0.inspect(step, run).and_then(|()| self.1.inspect(step, run))
    }

    #[inline(always)]
    fn on(&mut self, event: ClusterEvent<'_>, run: &Context<'_>) -> Checked {
        self.0.on(event, run).and_then(|()| self.1.on(event, run))
    }

    fn model(&self) -> Option<&Model> {
        self.0.model().or(self.1.model())
    }
}
