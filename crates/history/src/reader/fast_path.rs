//! The reader's fast path: parses an event in one pass, if its fields are in the writer's order. It
//! leaves unusual lines to the general parser, which also reports errors.

use std::fmt;

use quorate_history_events::well_formed::Validator;
use serde::Deserialize;
use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, Visitor};

use super::misspelt_fields::is_observed;
use super::result_fields::{ResultFields, answer};
use crate::{ClientId, Event, EventKind, Model, Op, OpResult, OperationId, Step, Time};

/// Parses a line; `None` if it needs the general parser.
pub(crate) fn parse(line: &str, model: Model, validator: &Validator) -> Option<Event> {
    let mut deserializer = serde_json::Deserializer::from_str(line);
    let event = Line { model, validator }.deserialize(&mut deserializer).ok()?;
    deserializer.end().ok()?;
    Some(event)
}

struct Line<'s> {
    model: Model,
    validator: &'s Validator,
}

#[derive(Deserialize)]
#[serde(field_identifier, rename_all = "lowercase")]
enum Field {
    Time,
    Client,
    Id,
    Type,
    Op,
    Result,
    Error,
    #[serde(other)]
    Other,
}

/// The types of an operation's events.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Invoke,
    Ok,
    Fail,
    Info,
    Watch,
}

impl<'de> DeserializeSeed<'de> for Line<'_> {
    type Value = Event;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Event, D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for Line<'_> {
    type Value = Event;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an event")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Event, A::Error> {
        let unusual = || A::Error::custom("unusual");
        let (mut time, mut client, mut id): (Option<Time>, Option<ClientId>, Option<OperationId>) =
            (None, None, None);
        let (mut kind, mut step) = (None, None);
        while let Some(field) = map.next_key()? {
            let is_new = match field {
                Field::Time => time.replace(map.next_value()?).is_none(),
                Field::Client => client.replace(map.next_value()?).is_none(),
                Field::Id => id.replace(map.next_value()?).is_none(),
                Field::Type => kind.replace(map.next_value()?).is_none(),
                Field::Other => map.next_value::<IgnoredAny>().is_ok(),
                Field::Op | Field::Result | Field::Error => {
                    let next = match (field, kind.ok_or_else(unusual)?) {
                        (Field::Op, Kind::Invoke) => Step::Invoke(match self.model {
                            Model::Register => Op::Register(map.next_value()?),
                            Model::Kv => Op::Kv(map.next_value()?),
                            Model::Etcd => Op::Etcd(map.next_value()?),
                        }),
                        (Field::Result, Kind::Ok) => {
                            let asked = client.zip(id);
                            let op = asked.and_then(|(client, id)| self.validator.open(client, id));
                            Step::Ok(map.next_value_seed(Answer(op.ok_or_else(unusual)?))?)
                        }
                        (Field::Result, Kind::Watch) => Step::Watch(map.next_value()?),
                        (Field::Error, Kind::Fail) => {
                            Step::Fail(map.next_value::<String>()?.into())
                        }
                        (Field::Error, Kind::Info) => {
                            Step::Info(map.next_value::<String>()?.into())
                        }
                        _ => return Err(unusual()),
                    };
                    step.replace(next).is_none()
                }
            };
            if !is_new {
                return Err(unusual());
            }
        }
        match (time, client, id, step) {
            (Some(time), Some(client), Some(id), Some(step)) => {
                Ok(Event { time, kind: EventKind::Operation { client, id, step } })
            }
            _ => Err(unusual()),
        }
    }
}

/// Deserializes the result of this operation.
struct Answer<'s>(&'s Op);

impl<'de> DeserializeSeed<'de> for Answer<'_> {
    type Value = OpResult;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<OpResult, D::Error> {
        let answer = answer(ResultFields::deserialize(deserializer)?, self.0);
        let answer = answer.map_err(D::Error::custom)?;
        // An empty result may have misspelt fields.
        if is_observed(&answer, self.0) { Ok(answer) } else { Err(D::Error::custom("unread")) }
    }
}
