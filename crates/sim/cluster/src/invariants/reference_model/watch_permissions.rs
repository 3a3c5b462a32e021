//! A watch stays open only while its client may read the watched keys.

use std::sync::Arc;

use bytes::Bytes;
use quorate_member::{Member, Request, StreamRequest};
use quorate_mvcc::RangeRequest;
use quorate_oracle::symptom::Symptom;

use super::{AsDocumented, Verdict};
use crate::invariants::Change;

impl AsDocumented {
    pub(super) fn check_watches(&mut self, change: &Change<'_>, member: &Member) -> Verdict {
        let (model, record) = (&self.model, &mut self.members[change.member]);
        let streams = &mut record.streams;
        if change.booted {
            streams.clear();
        }
        let at = change.after.applied;
        let (before, state) = (model.state(change.before.applied), model.state(at));
        let auth_changed = !Arc::ptr_eq(&before.auth, &state.auth);
        let mut is_due = auth_changed || before.alarms != state.alarms;
        for (stream, request) in &change.activity.watch_requests {
            match request {
                StreamRequest::Identify(token) => drop(streams.insert(*stream, token.clone())),
                StreamRequest::Close => drop(streams.remove(stream)),
                StreamRequest::Create(_) => is_due = true,
                _ => {}
            }
        }
        if !is_due {
            return Ok(());
        }
        let open = member.watches().requests().map(|(stream, id, _)| (stream, id)).collect();
        let checked = std::mem::replace(&mut record.watches, open);
        member.watches().requests().try_for_each(|(stream, id, watch)| {
            // In a watch, the empty key means the smallest possible key.
            let key = watch.key.clone().max(Bytes::from_static(&[0]));
            let read =
                RangeRequest { key, range_end: watch.range_end.clone(), ..Default::default() };
            let token = streams.get(&stream).map(String::as_str);
            let user = match auth_changed || checked.contains(&(stream, id)) {
                true => model.identify_if(at, token, |auth, login| auth.keeps_watches_of(login)),
                false => model.identify(at, token),
            };
            let admitted =
                user.and_then(|user| model.admit(at, user.as_ref(), &Request::Range(read)));
            admitted.map_err(|refusal| {
                Symptom::new(
                    "forbidden-watch",
                    format!(
                        "goes on with watch {} of stream {} in spite of '{refusal}'",
                        id.0, stream.0
                    ),
                )
            })
        })
    }
}
