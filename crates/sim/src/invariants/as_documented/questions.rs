//! The answers to clients that ask about users and roles. Administrators may know everything, and other
//! users what concerns themselves. Any client may ask whether it has to log in.

use quorate_auth::{AuthRevision, AuthStore, Identity, Request, Response};

use super::auth::{Auth, NO_ROLE, NO_USER, ROOT, Refusal, Sender};
use super::comparison::difference_between;

impl Auth {
    /// Lets every user, and a client without one, ask every question, and returns the first wrong answer.
    pub(super) fn difference_in_answers(&self, store: &AuthStore) -> Option<String> {
        let senders = self
            .users
            .keys()
            .map(|user| Some(Sender { user: user.clone(), revision: self.revision }));
        let senders: Vec<_> = senders.chain([None]).collect();
        let questions = [Request::Status, Request::UserList, Request::RoleList].into_iter();
        let user_get = |name: &String| Request::UserGet { name: name.clone() };
        let role_get = |name: &String| Request::RoleGet { name: name.clone() };
        let nobody = "nobody".to_owned();
        let questions = questions
            .chain(self.users.keys().chain([&nobody]).map(user_get))
            .chain(self.roles.keys().chain([&nobody]).map(role_get));
        let questions: Vec<_> = questions.collect();
        senders.iter().find_map(|sender| {
            let by = sender.as_ref().map(|sender| Identity {
                user: sender.user.clone(),
                revision: AuthRevision(sender.revision),
            });
            questions.iter().find_map(|asked| {
                let told = store.read(by.as_ref(), asked).map_err(|error| error.to_string());
                let expected = self.answer(sender.as_ref(), asked).map_err(str::to_owned);
                difference_between(
                    format_args!("{by:?} asks {asked:?} and hears"),
                    &told.map(listed),
                    &expected,
                )
            })
        })
    }

    /// The names and numbers that an answer consists of, in order.
    fn answer(&self, sender: Option<&Sender>, asked: &Request) -> Result<Vec<String>, Refusal> {
        let administrates = self.check_administrator(sender);
        let asking = sender.map(|sender| &sender.user);
        match asked {
            Request::Status => {}
            Request::UserGet { name } if asking == Some(name) => {}
            Request::RoleGet { name } if self.has_role(asking, name) => {}
            _ => administrates?,
        }
        Ok(match asked {
            Request::UserList => self.users.keys().cloned().collect(),
            Request::RoleList => self.roles.keys().cloned().collect(),
            Request::UserGet { name } => {
                self.users.get(name).ok_or(NO_USER)?.roles.iter().cloned().collect()
            }
            Request::RoleGet { name } => {
                let role = self.roles.get(name).ok_or(NO_ROLE)?;
                if name == ROOT {
                    vec![permission((&[], &[0]), 2)]
                } else {
                    role.iter().map(|((key, end), kind)| permission((key, end), *kind)).collect()
                }
            }
            _ => vec![self.enabled.to_string(), self.revision.to_string()],
        })
    }

    fn has_role(&self, user: Option<&String>, role: &str) -> bool {
        user.and_then(|user| self.users.get(user)).is_some_and(|user| user.roles.contains(role))
    }
}

fn listed(response: Response) -> Vec<String> {
    match response {
        Response::Status { enabled, revision } => vec![enabled.to_string(), revision.0.to_string()],
        Response::User(names) | Response::Users(names) | Response::Roles(names) => names,
        Response::Role(permissions) => {
            let mut permissions: Vec<_> =
                permissions.iter().map(quorate_auth::Permission::to_wire).collect();
            permissions.sort_by(|one, other| {
                (&one.key, &one.range_end).cmp(&(&other.key, &other.range_end))
            });
            let listed = permissions.iter();
            listed.map(|one| permission((&one.key, &one.range_end), one.perm_type)).collect()
        }
        Response::Done | Response::Password { .. } | Response::Token(_) => Vec::new(),
    }
}

fn permission((key, range_end): (&[u8], &[u8]), kind: i32) -> String {
    format!("{kind} for '{}' to '{}'", key.escape_ascii(), range_end.escape_ascii())
}
