//! The uses of stateright: its search for the model `election`, and its Explorer for every model.
//!
//! No other module imports stateright, so that a build without the feature `stateright` has all the
//! other models and their searches.

pub(crate) mod election;
mod explorer;
mod search;
#[cfg(test)]
mod tests;

use std::fmt::Debug;
use std::hash::Hash;
use std::io;
use std::net::{SocketAddr, TcpListener};

use explorer::ExplorerModel;

/// Serves the Explorer for a model of our own search, until the process ends.
pub(crate) fn explore<M: crate::search::Model>(model: M, address: SocketAddr) -> io::Result<()> {
    serve(ExplorerModel::new(model), address)
}

fn serve<M>(model: M, address: SocketAddr) -> io::Result<()>
where
    M: stateright::Model + Send + Sync + 'static,
    M::Action: Clone + Debug + PartialEq + Send + Sync,
    M::State: Clone + Debug + Hash + PartialEq + Send + Sync,
{
    // Stateright panics when it cannot bind, so that is tried first.
    TcpListener::bind(address)?;
    // It serves until the process ends: nobody needs the handle that it would return.
    let _ = model.checker().serve(address);
    Ok(())
}
