//! The groups that the servers of a model may form, and the changes between them.

use std::fmt;

use quorate_spec::atomic::{Change, Group, Servers};

/// A group with its learners.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Roster {
    pub(crate) voters: Group,
    pub(crate) learners: Servers,
}

impl Roster {
    /// A group of these voters, without learners.
    pub(crate) fn of(voters: Servers) -> Roster {
        Roster { voters: Group::of(voters), learners: 0 }
    }

    /// All its voters and learners.
    pub(crate) fn members(self) -> Servers {
        self.voters.members() | self.learners
    }
}

impl fmt::Display for Roster {
    /// The voters, and the learners after a plus sign.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.voters.fmt(f)?;
        match self.learners {
            0 => Ok(()),
            learners => write!(f, " + {}", Group::of(learners)),
        }
    }
}

/// The groups of a model, the initial one first, and the changes that leaders may propose.
#[derive(Clone, Debug)]
pub(crate) struct Groups {
    pub(crate) all: Vec<Roster>,
    pub(crate) changes: &'static [Change],
}

impl Groups {
    /// One group of this many servers, without changes.
    pub(crate) fn fixed(servers: u8) -> Groups {
        Groups { all: vec![Roster::of((1 << servers) - 1)], changes: &[] }
    }

    /// n0 n1 n2 hand over to n2 n3 n4.
    pub(crate) fn joint() -> Groups {
        Groups::through_a_joint_one(0b00111, 0b11100)
    }

    /// n3 takes the place of n0 beside n1 n2.
    pub(crate) fn replacement() -> Groups {
        Groups::through_a_joint_one(0b0111, 0b1110)
    }

    /// n0 hands over to n1 n2.
    pub(crate) fn handover() -> Groups {
        Groups::through_a_joint_one(0b001, 0b110)
    }

    /// A group of three adds a fourth and then a fifth voter.
    pub(crate) fn growth() -> Groups {
        Groups {
            all: [0b00111, 0b01111, 0b11111].map(Roster::of).into(),
            changes: &[(0, 1), (1, 2)],
        }
    }

    /// One leader of n0 n1 n2 n3 may add n4, while another one removes n0.
    pub(crate) fn rivals() -> Groups {
        Groups {
            all: [0b01111, 0b11111, 0b01110].map(Roster::of).into(),
            changes: &[(0, 1), (0, 2)],
        }
    }

    /// A group of three adds two learners, and then promotes them through a joint group.
    pub(crate) fn learners() -> Groups {
        let (three, five) = (Roster::of(0b00111), Roster::of(0b11111));
        let learning = Roster { learners: 0b11000, ..three };
        let joint = Roster { voters: Group { voters: 0b11111, outgoing: 0b00111 }, learners: 0 };
        Groups { all: vec![three, learning, joint, five], changes: &[(0, 1), (1, 2), (2, 3)] }
    }

    fn through_a_joint_one(old: u8, new: u8) -> Groups {
        let joint = Roster { voters: Group { voters: new, outgoing: old }, learners: 0 };
        Groups { all: vec![Roster::of(old), joint, Roster::of(new)], changes: &[(0, 1), (1, 2)] }
    }

    /// Whether two servers have the same part in every group.
    pub(crate) fn are_interchangeable(&self, one: u8, other: u8) -> bool {
        let mut sets =
            self.all.iter().flat_map(|it| [it.voters.voters, it.voters.outgoing, it.learners]);
        sets.all(|servers| servers >> one & 1 == servers >> other & 1)
    }

    /// The voters of each group, for the specification, which has no learners.
    pub(crate) fn voters(&self) -> Vec<Group> {
        self.all.iter().map(|group| group.voters).collect()
    }
}
