//! When nodes are ready: at their first start, and again after the faults.

use std::sync::Arc;

use quorate_engine::{NodeId, WorldTime};
use quorate_linux::kernel::Execution;
use regex_lite::Regex;

use super::{Node, Nodes, RunningProgram, stock_servers};
use crate::failures::early_exit::LastLines;
use crate::simulation::clients::Clients;
use crate::simulation::context::Context;
use crate::simulation::jobs::Role;
use crate::simulation::line_extent::Extent;

/// As the value of `ready`, it stands for the SDKs' message and for no line of output.
const SETUP_COMPLETE: &str = "setup_complete";

impl RunningProgram {
    /// Whether it has yet to print the line by which it is ready.
    pub(super) fn awaits_line(&self) -> bool {
        self.ready_at.is_none()
            && self.ready.as_ref().is_some_and(|it| it.as_str() != SETUP_COMPLETE)
    }

    /// Whether its output has no error and ends with the line by which it is ready, which does not
    /// say why it has ended.
    pub(super) fn has_only_said_it_is_ready(&self, output: &LastLines) -> bool {
        let last = output.reason().filter(|_| output.errors().most_telling().is_empty());
        self.ready.as_ref().zip(last).is_some_and(|(ready, line)| ready.is_match(&line))
    }
}

impl Node {
    /// The pattern of a line for which the node still waits.
    fn awaited_line(&self) -> Option<&Regex> {
        self.programs.iter().filter(|it| it.ready_at.is_none()).find_map(|it| it.ready.as_ref())
    }

    fn is_ready(&self) -> bool {
        let has_pattern = self.programs.iter().any(|program| program.ready.is_some());
        self.is_running()
            && if has_pattern { self.awaited_line().is_none() } else { self.is_serving }
    }

    /// Follows each change that can make the node ready.
    pub(super) fn note_readiness(&mut self) {
        self.shows_readiness |= self.is_ready();
    }
}

impl Nodes {
    /// A process of the program at this position listens.
    pub(in crate::simulation) fn handle_listening(
        &mut self,
        cx: &Context<'_>,
        id: NodeId,
        number: usize,
        server: &Execution,
    ) {
        let node = &mut self.all[id.index()];
        node.is_stock |= stock_servers::is_stock(cx, id, &server.arguments);
        node.servers.insert(server.arguments.clone());
        let program = &mut node.programs[number];
        program.first_listened.get_or_insert(cx.now());
        program.replaces_servers |= !program.failed.is_empty();
        program.failed.retain(|failed| !failed.is_replaced_by(server));
        if !cx.rules.nodes_serve_on_stdio {
            self.set_serving(id);
        }
    }

    pub(in crate::simulation) fn set_serving(&mut self, id: NodeId) {
        let node = &mut self.all[id.index()];
        node.is_serving = true;
        node.note_readiness();
    }

    /// Whether the program at this position has yet to print the line by which it is ready.
    pub(in crate::simulation) fn awaits_line(&self, id: NodeId, number: usize) -> bool {
        self[id].programs[number].awaits_line()
    }

    /// The program at this position has printed a line. Returns whether that makes it ready.
    pub(in crate::simulation) fn handle_line(
        &mut self,
        id: NodeId,
        number: usize,
        line: &str,
        writer: Option<Arc<Execution>>,
        extent: Extent,
        now: WorldTime,
    ) -> bool {
        let node = &mut self.all[id.index()];
        let program = &mut node.programs[number];
        let awaited = program.ready.as_ref().filter(|_| program.awaits_line());
        let is_awaited = awaited.is_some_and(|pattern| extent.matches(pattern, line));
        if is_awaited {
            program.ready_at = Some(now);
            program.announcer = writer;
            node.note_readiness();
        }
        is_awaited
    }

    /// One node has said for all that the setup is complete.
    pub(in crate::simulation) fn complete_setup(&mut self) {
        self.is_set_up = true;
    }

    pub(in crate::simulation) fn is_set_up(&self) -> bool {
        self.is_set_up
    }

    /// Whether the run has to wait for a node. One that has never shown that it is ready only has to
    /// run, once a node has said that the setup is complete.
    pub(in crate::simulation) fn is_late(&self, id: NodeId) -> bool {
        match &self[id] {
            node if node.is_lost => false,
            Node { service: Some(service), .. } => !service.is_ready,
            node if self.is_set_up && !node.shows_readiness => !node.is_running(),
            node => !node.is_ready(),
        }
    }

    /// Whether a node stops, is down or is not ready yet, so that nobody can count on its answers.
    pub(in crate::simulation) fn is_out_of_service(&self, id: NodeId) -> bool {
        let node = &self[id];
        !node.has_finished() && (node.is_stopping || !node.is_running() || self.is_late(id))
    }

    pub(in crate::simulation) fn late_one(&self) -> Option<NodeId> {
        // A service that has not started only waits for another one.
        let is_waiting = |node: &Node| node.service.is_some() && node.programs[0].starts == 0;
        let late = (0..).map(NodeId).zip(&self.all).filter(|(id, _)| self.is_late(*id));
        late.min_by_key(|(_, node)| is_waiting(node)).map(|(id, _)| id)
    }

    /// What a node that is not ready has failed to do, and what it has printed.
    pub(in crate::simulation) fn lateness(
        &self,
        cx: &Context<'_>,
        clients: &dyn Clients,
        id: NodeId,
    ) -> (String, String) {
        if let Some(lateness) = self.lateness_of_service(cx, id) {
            return lateness;
        }
        let name = cx.plan.name_of(id);
        let job = cx.jobs.find(|job| job.node == id);
        let mut details = String::new();
        let what = match (self[id].awaited_line().map(Regex::as_str), clients.missing_setup(id)) {
            _ if job.is_some_and(|job| job.role == Role::Prepare) => {
                format!("`prepare` has not ended on {name}")
            }
            _ if !self[id].is_running() => format!("an action has not let {name} start"),
            (Some(SETUP_COMPLETE), _) => "no node has called `setup_complete`".to_owned(),
            (Some(pattern), _) => format!("{name} has printed no line that matches `{pattern}`"),
            (None, Some((what, stray))) => {
                details = stray;
                what
            }
            (None, _) => {
                format!("{name} has not listened on {} or 0.0.0.0", cx.plan.address_of(id))
            }
        };
        // The messages that a node prints are not among its last lines.
        let has_messages = cx.rules.nodes_serve_on_stdio;
        let mut lines = job.map(|job| job.last_lines.clone());
        for line in cx.kernel.unfinished_lines() {
            if cx.jobs.get(line.job).is_some_and(|job| job.node == id) {
                lines.get_or_insert_default().push(&line.text);
            }
        }
        let lines = lines.filter(|lines| !has_messages || !lines.is_empty());
        (what, details + &lines.map(|lines| lines.brief()).unwrap_or_default())
    }
}
