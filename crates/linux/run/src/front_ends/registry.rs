//! Finds the front ends that are crates of their own.
//!
//! They depend on this crate, yet [`Plan`](crate::Plan) has to read their tables through serde's
//! traits, which take no context. So each submits a [`Registration`], and the linker collects them.

use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserializer, Serialize, Serializer};

use crate::plan::FrontEnd;

type Reader =
    fn(&mut dyn erased_serde::Deserializer<'_>) -> erased_serde::Result<Box<dyn FrontEnd>>;

/// How a front end is stored in a repro file. Hand it to `inventory::submit!`.
pub struct Registration {
    table: &'static str,
    read: Reader,
    /// `None` for any other front end.
    contents: fn(&dyn FrontEnd) -> Option<&dyn erased_serde::Serialize>,
}

inventory::collect!(Registration);

impl Registration {
    /// `stored_plan` needs a field with the name of the table.
    pub const fn new<T: FrontEnd + Serialize + DeserializeOwned>(table: &'static str) -> Self {
        Registration {
            table,
            read: |input| Ok(Box::new(erased_serde::deserialize::<T>(input)?)),
            contents: |front_end| Some(front_end.downcast::<T>()?),
        }
    }

    fn of(table: &str) -> Option<&'static Registration> {
        inventory::iter::<Registration>().find(|registration| registration.table == table)
    }
}

/// A registered front end, as a table of a repro file.
pub(super) struct Table {
    registration: &'static Registration,
    pub(super) front_end: Box<dyn FrontEnd>,
}

impl Table {
    /// `None` unless the table with this name is that of the front end.
    pub(super) fn of(name: &str, front_end: &dyn FrontEnd) -> Option<Table> {
        let registration = Registration::of(name)?;
        (registration.contents)(front_end)?;
        Some(Table { registration, front_end: dyn_clone::clone_box(front_end) })
    }

    pub(super) fn read<'de, D: Deserializer<'de>>(name: &str, input: D) -> Result<Table, D::Error> {
        let registration = Registration::of(name)
            .ok_or_else(|| D::Error::custom(format!("this program lacks `quorate {name}`")))?;
        let front_end =
            (registration.read)(&mut <dyn erased_serde::Deserializer<'_>>::erase(input));
        Ok(Table { registration, front_end: front_end.map_err(D::Error::custom)? })
    }
}

impl Serialize for Table {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.registration.contents)(&*self.front_end).serialize(serializer)
    }
}
