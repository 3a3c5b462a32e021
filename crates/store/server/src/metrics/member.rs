//! Metrics of the member's state: consensus, store, watches and leases.

use quorate_member::{AlarmKind, Version};

use super::exposition::Exposition;
use crate::ETCD_VERSION;
use crate::member_status::{MemberStatus, Statistics};

pub(super) fn render(status: &MemberStatus, quota_bytes: Option<u64>, text: &mut Exposition) {
    of_identity(status, text);
    of_consensus(status, text);
    of_store(status, quota_bytes, text);
    of_operations(&status.statistics, text);
    of_watches_and_leases(&status.statistics, text);
    of_alarms_and_damage(status, text);
}

fn of_identity(status: &MemberStatus, text: &mut Exposition) {
    let help = "Always 1; the label is this member's id.";
    let id = format!("{:x}", status.member.0);
    text.gauge("etcd_server_id", help).labeled_value(&[("server_id", &id)], 1);
    let help = "Always 1; the label names the version of etcd's API that this member serves.";
    text.gauge("etcd_server_version", help).labeled_value(&[("server_version", ETCD_VERSION)], 1);
    let help = "Always 1; the label names the version that all members speak, once it is decided.";
    let mut version = text.gauge("etcd_cluster_version", help);
    if let Some(Version { major, minor }) = status.statistics.cluster_version {
        version.labeled_value(&[("cluster_version", &format!("{major}.{minor}"))], 1);
    }
    let help = "1 for each member of the cluster, this one included.";
    let mut known = text.gauge("etcd_network_known_peers", help);
    for member in &status.members {
        known.labeled_value(&[("Local", &id), ("Remote", &format!("{:x}", member.id.0))], 1);
    }
}

fn of_consensus(status: &MemberStatus, text: &mut Exposition) {
    let Statistics { activity, is_receiving_snapshot, .. } = &status.statistics;
    let help = "1 while this member knows who leads its cluster, else 0.";
    text.gauge("etcd_server_has_leader", help).value(u8::from(status.leader.is_some()));
    let help = "1 while this member leads its cluster, else 0.";
    text.gauge("etcd_server_is_leader", help).value(u8::from(status.leader == Some(status.member)));
    let help = "1 while this member's disk does not answer, else 0.";
    text.gauge("quorate_disk_stalled", help).value(u8::from(status.is_disk_stalled));
    let help = "1 while this member has no vote, else 0.";
    text.gauge("etcd_server_is_learner", help).value(u8::from(status.is_learner));
    let help = "Index of the last log entry that this member knows to be committed.";
    text.gauge("etcd_server_proposals_committed_total", help).value(status.commit.0);
    let help = "Index of the last log entry that this member has applied to its store.";
    text.gauge("etcd_server_proposals_applied_total", help).value(status.applied.0);
    let help = "Writes that wait at this member for their commit.";
    text.gauge("etcd_server_proposals_pending", help).value(status.proposals);
    let help = "Times that a read index took so long that this member asked again.";
    text.counter("etcd_server_slow_read_indexes_total", help).value(activity.slow_read_indexes);
    let help = "Reads that timed out at this member.";
    text.counter("etcd_server_read_indexes_failed_total", help).value(activity.failed_reads);
    let help = "1 while this member fetches or installs another member's snapshot, else 0.";
    text.gauge("etcd_server_snapshot_apply_in_progress_total", help)
        .value(u8::from(*is_receiving_snapshot));
}

fn of_store(status: &MemberStatus, quota_bytes: Option<u64>, text: &mut Exposition) {
    let statistics = &status.statistics;
    let help = "Bytes that the store may take before writes are refused; 0 if there is no limit.";
    text.gauge("etcd_server_quota_backend_bytes", help).value(quota_bytes.unwrap_or(0));
    let help =
        "Bytes that count against the quota: the readable history, leases, users and members.";
    text.gauge("quorate_quota_used_bytes", help).value(statistics.taken_bytes);
    let help = "Bytes that count against the quota, but at least 4096.";
    text.gauge("etcd_mvcc_db_total_size_in_bytes", help).value(status.db_size);
    let help = "The same as the total size, since only what is in use counts against the quota.";
    text.gauge("etcd_mvcc_db_total_size_in_use_in_bytes", help).value(status.db_size);
    let help = "Bytes of the store's files in use, dead records included.";
    text.gauge("quorate_store_files_bytes", help).value(statistics.file_bytes);
    let help = "Keys that exist at the newest revision.";
    text.gauge("etcd_debugging_mvcc_keys_total", help).value(statistics.keys);
    let help = "Newest revision that this member has applied.";
    text.gauge("etcd_debugging_mvcc_current_revision", help)
        .value(status.revision.map_or(0, |revision| revision.0));
    let help = "Oldest revision that clients can read; -1 before the first compaction.";
    text.gauge("etcd_debugging_mvcc_compact_revision", help).value(statistics.compact_revision.0);
    let help = "Revision of the users and roles.";
    text.gauge("etcd_debugging_auth_revision", help).value(statistics.auth_revision.0);
}

fn of_operations(Statistics { activity, .. }: &Statistics, text: &mut Exposition) {
    let help = "Ranges that this member has carried out, those in transactions included.";
    text.counter("etcd_mvcc_range_total", help).value(activity.ranges);
    let help = "Puts that this member has applied, those in transactions included.";
    text.counter("etcd_mvcc_put_total", help).value(activity.puts);
    let help = "Bytes of keys and values in the puts that this member has applied.";
    text.gauge("etcd_debugging_mvcc_total_put_size_in_bytes", help).value(activity.put_bytes);
    let help = "Deletions that this member has applied, those in transactions included.";
    text.counter("etcd_mvcc_delete_total", help).value(activity.deletes);
    let help = "Transactions that this member has carried out.";
    text.counter("etcd_mvcc_txn_total", help).value(activity.txns);
}

fn of_watches_and_leases(statistics: &Statistics, text: &mut Exposition) {
    let activity = &statistics.activity;
    let help = "Streams of watches that are open at this member.";
    text.gauge("etcd_debugging_mvcc_watch_stream_total", help).value(statistics.watch_streams);
    let help = "Watches at this member.";
    text.gauge("etcd_debugging_mvcc_watcher_total", help).value(statistics.watches);
    let help = "Watches that catch up with the store, or wait until their clients read.";
    text.gauge("etcd_debugging_mvcc_slow_watcher_total", help).value(statistics.slow_watches);
    text.gauge("quorate_leases", "Leases that exist.").value(statistics.leases);
    let help = "Grants of leases that this member has applied.";
    text.counter("etcd_debugging_lease_granted_total", help).value(activity.leases_granted);
    let help = "Ends of leases that this member has applied, expiries included.";
    text.counter("etcd_debugging_lease_revoked_total", help).value(activity.leases_revoked);
    let help = "Leases that this member has ended as the leader, since their time was over.";
    text.counter("etcd_debugging_server_lease_expired_total", help).value(activity.leases_expired);
}

fn of_alarms_and_damage(status: &MemberStatus, text: &mut Exposition) {
    let Statistics { health, damage, .. } = &status.statistics;
    let mut alarms = text.gauge("quorate_alarms", "Members for which an alarm is active.");
    for (name, kind) in [("CORRUPT", AlarmKind::Corrupt), ("NOSPACE", AlarmKind::NoSpace)] {
        let active = status.alarms.iter().filter(|alarm| alarm.kind == kind).count();
        alarms.labeled_value(&[("alarm", name)], active);
    }
    let help = "Times that this member has found damage on its disk while it ran.";
    let mut found = text.counter("quorate_damage_found_total", help);
    let snapshots = health.snapshots_rewritten + health.snapshots_replaced;
    for (files, count) in
        [("log", health.logs_damaged), ("snapshots", snapshots), ("store", health.found)]
    {
        found.labeled_value(&[("files", files)], count);
    }
    let help = "Damaged places in the store that are not repaired yet.";
    text.gauge("quorate_damage_unrepaired", help).value(*damage);
}
