//! Whom a member lists, connects to and admits while the membership changes. The drill looks after
//! each message and each batch, since the answers change when an entry is appended, written,
//! committed and applied.

use std::collections::BTreeMap;

use quorate_drill_kit::verdict::same;
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_member::{
    Attributes, Error, Input, KnownMember, LogMessage, MembersRequest, Request, ResponseBody,
    Standing,
};
use quorate_raft::{LogIndex, NodeId};
use quorate_spec::quorum::Tally;

use crate::harness::{Cluster, attributes_of, await_agreement, check_outputs, id_of, node_of};

const STEPS: u32 = 14;
const MAX_MEMBERS: usize = 4;
const STRANGER: NodeId = NodeId(1_000);

type MemberList = BTreeMap<NodeId, KnownMember>;

struct Peers {
    cluster: Cluster,
    /// Those that have not started lack client URLs and a version.
    list: MemberList,
    max_learners: usize,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let mut peers = Peers::found(drill)?;
    while drill.next_step(STEPS) {
        let id = drill.any(peers.list.keys().copied()).expect("a voter is left");
        let peer_urls = peers.draw_urls(drill);
        match drill.within(0..=7) {
            0 => peers.start(node_of(id), drill)?,
            1 => peers.change(MembersRequest::Promote(id), drill)?,
            2 | 3 => peers.change(MembersRequest::Remove(id), drill)?,
            4 => peers.change(MembersRequest::Update { id, peer_urls }, drill)?,
            _ => {
                let id = id_of(peers.cluster.nodes.len());
                let is_learner = drill.one_in(2);
                peers.change(MembersRequest::Add { id, peer_urls, is_learner }, drill)?;
            }
        }
        await_agreement(&mut peers.cluster)?;
        for node in peers.cluster.running() {
            peers.check(node, &peers.list, LogIndex::ZERO)?;
        }
        peers.hear_strangers();
        check_outputs(&mut peers.cluster)?;
    }
    Ok(())
}

impl Peers {
    /// A stranger with this cluster's history, such as a member whose removal is forgotten, must stop nobody.
    fn hear_strangers(&mut self) {
        let running = self.cluster.running();
        for asker in &running {
            let question = LogMessage::Question(self.cluster.member(*asker).log_question());
            for node in &running {
                self.cluster.input(*node, Input::Peer(question.between(STRANGER, id_of(*node))));
            }
        }
        self.cluster.messages.retain(|message| message.to() != STRANGER);
    }

    /// Of three founders, one starts late or never.
    fn found(drill: &mut Drill) -> Result<Peers, Breach> {
        let size = drill.pick(&[1, 2, 3, 3]);
        let max_learners = drill.pick(&[1, 2]);
        let snapshot_every = drill.pick(&[4, 1_000]);
        drill.note(|| format!("{size} members found a cluster with up to {max_learners} learners"));
        let cluster = Cluster::stopped(size, &|config| {
            config.attributes.peer_urls.push(format!("unix:///{}", config.attributes.name));
            config.snapshot_every = snapshot_every;
            config.snapshot_keep = 1;
        });
        let list = MemberList::from_iter(cluster.nodes.iter().map(|node| {
            let Attributes { name, peer_urls, .. } = node.config.attributes.clone();
            let attributes = Attributes { name, peer_urls, ..Attributes::default() };
            (node.config.id, KnownMember { id: node.config.id, is_learner: false, attributes })
        }));
        let mut peers = Peers { cluster, list, max_learners };
        (0..size.min(2)).try_for_each(|node| peers.start(node, drill))?;
        await_agreement(&mut peers.cluster)?;
        Ok(peers)
    }

    /// A member with an empty disk has only its initial members to connect to.
    fn start(&mut self, node: usize, drill: &mut Drill) -> Checked {
        self.cluster.note(drill, || format!("n{node} starts"));
        let is_new = self.cluster.nodes[node].member.is_none();
        let initial = Vec::from_iter(self.list.values().cloned());
        self.cluster.nodes[node].config.max_learners = self.max_learners;
        self.cluster.restart(node);
        self.cluster.with_member(node, |member, _| {
            member.set_initial_members(initial.clone());
            member.set_strict_reconfiguration(false);
        });
        same("is-published", is_new && self.cluster.member(node).is_published(), false)?;
        if is_new && self.cluster.nodes[node].config.founders.is_none() {
            same("first-peers", self.cluster.member(node).peers(), initial)?;
        }
        let listed = &mut self.list.get_mut(&id_of(node)).expect("it is a member").attributes;
        *listed = Attributes { peer_urls: listed.peer_urls.clone(), ..attributes_of(node) };
        Ok(())
    }

    fn change(&mut self, request: MembersRequest, drill: &mut Drill) -> Checked {
        let expected = self.changed_by(&request);
        let after = expected.clone().unwrap_or_else(|_| self.list.clone());
        if after.len() > MAX_MEMBERS || !self.keeps_quorum(&after) {
            return Ok(());
        }
        let node = drill.pick(&self.cluster.running());
        self.cluster.note(drill, || format!("n{node} gets {request:?}"));
        let index = self.cluster.member(node).applied().next();
        let token = self.cluster.request(node, Request::Members(request.clone()));
        loop {
            self.cluster.running().into_iter().try_for_each(|it| self.check(it, &after, index))?;
            if !self.cluster.step() {
                break;
            }
        }
        self.list = after;
        match request {
            MembersRequest::Add { is_learner, .. } if expected.is_ok() => {
                let added = self.cluster.add_node(&|_| {});
                if !is_learner || drill.one_in(2) {
                    self.start(added, drill)?;
                }
            }
            MembersRequest::Remove(id) if self.runs(id) => self.dismiss(node_of(id))?,
            _ => {}
        }
        let found = self.cluster.await_reply(node, token).map(|reply| match reply?.body {
            ResponseBody::Members { members, configuration, .. } => {
                Ok((configuration.members(), members))
            }
            other => panic!("a request about members is answered with {other:?}"),
        });
        let expected = expected.map(|list| list.into_iter().unzip());
        same("answer-about-members", found, Some(expected))
    }

    /// The server tells a member that its peers refuse it, and then stops it.
    fn dismiss(&mut self, node: usize) -> Checked {
        self.cluster.with_member(node, |member, _| member.note_removal());
        let is_removed = self.cluster.member(node).is_removed();
        self.cluster.kill(node);
        same("is-removed", is_removed, true)
    }

    fn changed_by(&self, request: &MembersRequest) -> Result<MemberList, Error> {
        let mut list = self.list.clone();
        let learners = list.values().filter(|member| member.is_learner).count();
        if let MembersRequest::Add { id, peer_urls, .. }
        | MembersRequest::Update { id, peer_urls } = request
        {
            let others = list.values().filter(|member| member.id != *id);
            if others.flat_map(|it| &it.attributes.peer_urls).any(|url| peer_urls.contains(url)) {
                return Err(Error::PeerUrlsExist);
            }
        }
        match request.clone() {
            MembersRequest::Add { is_learner: true, .. } if learners >= self.max_learners => {
                return Err(Error::TooManyLearners);
            }
            MembersRequest::Add { id, peer_urls, is_learner } => {
                let attributes = Attributes { peer_urls, ..Attributes::default() };
                list.insert(id, KnownMember { id, is_learner, attributes });
            }
            MembersRequest::Promote(id) if !list[&id].is_learner => return Err(Error::NotLearner),
            MembersRequest::Promote(id) if !self.runs(id) => return Err(Error::LearnerNotReady),
            MembersRequest::Promote(id) => {
                list.entry(id).and_modify(|member| member.is_learner = false);
            }
            MembersRequest::Update { id, peer_urls } => {
                list.entry(id).and_modify(|member| member.attributes.peer_urls = peer_urls);
            }
            MembersRequest::Remove(id) => list.retain(|other, _| *other != id),
            other => unreachable!("the drill does not send {other:?}"),
        }
        Ok(list)
    }

    /// Judges a member while the entry at `index` changes the list to `after`.
    fn check(&self, node: usize, after: &MemberList, index: LogIndex) -> Checked {
        let member = self.cluster.member(node);
        let view = member.view();
        let list_at = |at: LogIndex| if at >= index { after } else { &self.list };
        let applied = list_at(member.applied());
        let committed = list_at(view.commit);
        let latest = list_at(view.log.last_index());
        same("members", member.members(), applied.values().cloned().collect())?;
        let mut peers = latest.clone();
        peers.extend(applied.clone());
        peers.retain(|id, _| committed.contains_key(id) || latest.contains_key(id));
        for id in self.list.keys().chain(peers.keys()).filter(|id| Some(**id) != view.leader) {
            let standing =
                if peers.contains_key(id) { Standing::Admitted } else { Standing::Removed };
            same("standing", member.admission().of(*id), standing)?;
        }
        same("is-removed", member.is_removed(), !peers.contains_key(&view.id))?;
        same("peers", member.peers(), peers.into_values().collect())?;
        let is_new = |it: &&KnownMember| !self.list.contains_key(&it.id) && view.commit < index;
        let joining = list_at(view.durable_index).values().find(is_new).cloned();
        same("joining", member.joining(), joining.clone())?;
        let decides_alone = committed.values().all(|it| it.is_learner != (it.id == view.id));
        same("newcomer", member.newcomer(), joining.filter(|_| decides_alone))
    }

    /// A new URL, and sometimes one that a member has, or had as a founder.
    fn draw_urls(&self, drill: &mut Drill) -> Vec<String> {
        let founders = self.cluster.nodes.iter().map(|node| &node.config.attributes);
        let all = self.list.values().map(|member| &member.attributes).chain(founders);
        let known = drill.any(all.flat_map(|it| &it.peer_urls)).filter(|_| drill.one_in(2));
        let new = format!("http://h{}:2380", drill.below(1 << 16));
        known.cloned().into_iter().chain([new]).collect()
    }

    /// An added voter counts, since the drill starts it at once.
    fn keeps_quorum(&self, after: &MemberList) -> bool {
        let voters = after.values().filter(|member| !member.is_learner);
        Tally::of(voters, |it| !self.list.contains_key(&it.id) || self.runs(it.id)).is_majority()
    }

    fn runs(&self, id: NodeId) -> bool {
        self.cluster.nodes[node_of(id)].member.is_some()
    }
}
