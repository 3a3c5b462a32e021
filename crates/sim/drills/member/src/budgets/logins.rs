//! Logins come faster than their passwords are hashed, most of them from one client.

use quorate_drill_kit::verdict::{breach_by, require_of, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::budgets::LoginQueue;

const STEPS: u32 = 600;

#[derive(Clone, Copy, Debug, PartialEq)]
struct Login {
    address: u64,
    connection: u64,
    number: u32,
}

/// The logins that have had no answer, the oldest first.
struct Waiting(Vec<Login>);

pub(super) fn run(drill: &mut Drill) -> Checked {
    let capacity = drill.within(1..=12) as usize;
    let mut queue = LoginQueue::new(capacity);
    let mut waiting = Waiting(Vec::new());
    let mut number = 0;
    while drill.next_step(STEPS) {
        let address = drill.pick(&[0, 0, 0, 0, 1, 1, 2]);
        let connection = 2 * address + drill.pick(&[0, 0, 1]);
        match drill.below(12) {
            0 => {
                drill.note(|| format!("the connection {connection} closes"));
                queue.drop_abandoned(|login: &Login| login.connection == connection);
                waiting.0.retain(|login| login.connection != connection);
            }
            1..=4 => {
                let served = queue.pop();
                drill.note(|| format!("the next to be hashed is {served:?}"));
                same("login-served", served.is_some(), !waiting.0.is_empty())?;
                served.map_or(Ok(()), |login| waiting.serve(login))?;
            }
            _ => {
                number += 1;
                let login = Login { address, connection, number };
                drill.note(|| format!("{login:?} arrives"));
                waiting.0.push(login);
                let refused = queue.push(address, connection, login);
                same("login-refused", refused.is_some(), waiting.0.len() > capacity)?;
                refused.map_or(Ok(()), |login| waiting.refuse(login))?;
            }
        }
    }
    Ok(())
}

impl Waiting {
    fn serve(&mut self, login: Login) -> Checked {
        let comes_first = |other: &Login| {
            self.takes_more(&login, other)
                || other.connection == login.connection && other.number < login.number
        };
        require_of(!self.0.iter().any(comes_first), "login-overtakes", &login)?;
        self.remove(login)
    }

    fn refuse(&mut self, login: Login) -> Checked {
        let is_unfair = self.0.iter().any(|other| self.takes_more(other, &login));
        require_of(!is_unfair, "modest-login-refused", &login)?;
        self.remove(login)
    }

    /// Whether the client of one login has more of them waiting than that of the other.
    fn takes_more(&self, one: &Login, other: &Login) -> bool {
        let client = |login: &Login| match one.address == other.address {
            true => login.connection,
            false => login.address,
        };
        let is_rival =
            |login: &&Login| one.address != other.address || login.address == one.address;
        let count =
            |of| self.0.iter().filter(is_rival).filter(|it| client(it) == client(of)).count();
        count(one) > count(other)
    }

    fn remove(&mut self, login: Login) -> Checked {
        let position = self.0.iter().position(|it| *it == login);
        self.0.remove(position.ok_or_else(|| breach_by("login-answered-twice", &login))?);
        Ok(())
    }
}
