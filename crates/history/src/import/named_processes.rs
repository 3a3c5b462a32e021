//! Tells clients from other processes. Jepsen numbers its clients, and names only the nemesis, but
//! other programs name their clients too.

use super::event_pairing::{ClientNumbers, NEMESIS, ProcessEvent, Type, of_clients};
use super::{Import, ImportError, workloads};

/// The events that `parse` returns once it knows which names are those of clients. These get the
/// numbers after the highest one of the file.
pub(super) fn parse_with_clients<'a>(
    import: &mut Import<'_>,
    parse: impl Fn(&ClientNumbers<'a>) -> Result<Vec<ProcessEvent<'a>>, ImportError>,
) -> Result<Vec<ProcessEvent<'a>>, ImportError> {
    let mut numbers = ClientNumbers::new();
    let events = parse(&numbers)?;
    let first = of_clients(&events).filter_map(|event| event.process).max().map_or(0, |it| it + 1);
    let has_invocations = events.iter().any(|event| event.kind == Type::Invoke);
    for event in &events {
        let is_of_client = match event.kind {
            Type::Ok => true,
            Type::Info if has_invocations => false,
            _ => workloads::is_function(event.f),
        };
        if let Some(name) = event.name.filter(|name| is_of_client && *name != NEMESIS) {
            let next = first + numbers.len() as u64;
            numbers.entry(name).or_insert(next);
        }
    }
    if numbers.is_empty() {
        return Ok(events);
    }
    drop(events);
    let named = numbers.iter().map(|(name, number)| ((*name).to_owned(), *number));
    import.remarks.named_clients = named.collect();
    parse(&numbers)
}
