//! Faults that a test can inject into a running server, to see how other code reacts.

use std::sync::Arc;

use tokio::sync::watch;

/// The switches for one server's faults. All are off when it starts.
#[derive(Clone, Debug)]
pub struct Faults(Arc<Switches>);

#[derive(Debug, Default)]
struct Switches {
    is_paused: watch::Sender<bool>,
    is_partitioned: watch::Sender<bool>,
    is_disk_hung: watch::Sender<bool>,
}

impl Faults {
    pub(crate) fn none() -> Faults {
        Faults(Arc::default())
    }

    /// Pauses the member as long as this is on, as if its process had been stopped by a signal. Its
    /// clients wait.
    pub fn set_paused(&self, is_on: bool) {
        self.0.is_paused.send_replace(is_on);
    }

    /// Partitions the member from the other members as long as this is on. Clients still reach it.
    pub fn set_partitioned(&self, is_on: bool) {
        self.0.is_partitioned.send_replace(is_on);
    }

    /// Lets the disk begin no batch of writes as long as this is on. Reads go on.
    pub fn set_disk_hung(&self, is_on: bool) {
        self.0.is_disk_hung.send_replace(is_on);
    }

    pub(crate) fn is_partitioned(&self) -> bool {
        *self.0.is_partitioned.borrow()
    }

    /// Waits as long as the member is paused.
    pub(crate) async fn wait_while_paused(&self) {
        wait_while(&self.0.is_paused).await;
    }

    pub(crate) async fn wait_while_disk_hangs(&self) {
        wait_while(&self.0.is_disk_hung).await;
    }
}

async fn wait_while(switch: &watch::Sender<bool>) {
    if *switch.borrow() {
        // The sender outlives the wait.
        let _ = switch.subscribe().wait_for(|is_on| !is_on).await;
    }
}
