//! Jepsen's bank tests. A `:transfer` appends `2 from a to b` to the key `transfer`, and a `:read`
//! gets `a=3 b=7` from the key `read`. The name of an independent bank follows in the key, after a
//! space. The workload's own rules judge them, not those of the model `kv`.

use crate::import::ImportError;
use crate::import::canonical_values::{element, unquoted};
use crate::import::edn::{Form, Kind};
use crate::import::event_pairing::{ProcessEvent, Type, Workload, of_clients};
use crate::import::independent_keys::function_and_key;
use crate::{KvOp, KvResult, Model, Op, OpResult};

pub(super) struct Bank;

impl Bank {
    /// Whether the first answer is a map of numbers, alone or after a key.
    pub(super) fn is_read_in(events: &[ProcessEvent<'_>]) -> bool {
        of_clients(events).find(|event| event.kind == Type::Ok).is_some_and(|read| {
            let value = read.value.pair().map_or(read.value, |(_, inner)| inner);
            value.kind == Kind::Map && value.entries().all(|(_, it)| it.kind == Kind::Number)
        })
    }
}

/// The accounts of a read with their balances. A vector has the balances of the accounts from 0 on,
/// or pairs of both.
fn balances(read: Form<'_>) -> impl Iterator<Item = (String, Form<'_>)> {
    let items = read.items().take_while(move |_| read.kind == Kind::Sequence).enumerate();
    let of_vector = items.map(|(position, item)| match item.pair() {
        Some((name, balance)) => (unquoted(name), balance),
        None => (position.to_string(), item),
    });
    read.entries().map(|(name, balance)| (unquoted(name), balance)).chain(of_vector)
}

impl Workload for Bank {
    const MODEL: Model = Model::Kv;

    fn invoke_to_op(&mut self, event: &ProcessEvent<'_>) -> Result<Op, ImportError> {
        let key = function_and_key(event);
        let named = || ["from", "to", "amount"].map(|name| event.value.get(name));
        match (event.f, event.value.tuple().map_or_else(named, |parts| parts.map(Some))) {
            ("read", _) => Ok(KvOp::Get { key }.into()),
            ("transfer", [Some(from), Some(to), Some(amount)]) => {
                let value =
                    format!("{} from {} to {} ", element(amount), unquoted(from), unquoted(to));
                Ok(KvOp::Append { key, value: value.into() }.into())
            }
            ("transfer", _) => Err(event.value.error(format!(
                "{} is not a transfer, as in {{:from 0, :to 1, :amount 5}}",
                event.value.text
            ))),
            _ => Err(event.unknown_function(":transfer and :read")),
        }
    }

    fn ok_to_result(
        &mut self,
        _invoked: &Op,
        event: &ProcessEvent<'_>,
    ) -> Result<OpResult, ImportError> {
        if event.f == "transfer" {
            return Ok(KvResult::Append {}.into());
        }
        if !matches!(event.value.kind, Kind::Map | Kind::Sequence | Kind::Nil) {
            let what = format!("{} is not a map or a vector of balances", event.value.text);
            return Err(event.value.error(what));
        }
        let entry = |(name, balance): (String, Form<'_>)| {
            // JDBC returns a column of decimals as `5M`.
            let text = element(balance);
            let number = text.trim_end_matches('M').trim_end_matches(".0");
            if !balance.is_nil() && number.parse::<i64>().is_err() {
                return Err(
                    balance.error(format!("a balance is a whole number, not {}", balance.text))
                );
            }
            Ok(format!("{name}={number} "))
        };
        let text: String = balances(event.value).map(entry).collect::<Result<_, _>>()?;
        Ok(KvResult::Get { value: Some(text.into()) }.into())
    }
}
