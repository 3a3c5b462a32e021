//! The `sysctls` of a service.

use std::collections::BTreeMap;

use quorate_compose::{Problem, Service};
use quorate_linux::sysctls::Sysctl;

/// Those that the kernel simulates.
pub(crate) fn sysctls_of(service: &Service) -> Result<BTreeMap<Sysctl, u32>, Problem> {
    let mut all = BTreeMap::new();
    for (name, text) in &service.sysctls {
        let Some(sysctl) = simulated(name) else { continue };
        let values = sysctl.values();
        let value = text.trim().parse().ok().filter(|it| values.contains(it)).ok_or_else(|| {
            let remedy = format!("give a whole number from {} to {}", values.start(), values.end());
            service.place_of_sysctl(name).problem(format!("`{name}` cannot be '{text}'"), remedy)
        })?;
        all.insert(sysctl, value);
    }
    Ok(all)
}

/// A warning for each of the others.
pub(crate) fn ignored_sysctls(service: &Service) -> impl Iterator<Item = Problem> {
    service.sysctls.keys().filter(|name| simulated(name).is_none()).map(|name| {
        let what =
            format!("the sysctl `{name}` of the service `{}` is not simulated", service.name);
        service.place_of_sysctl(name).problem(what, "the kernel keeps its usual setting")
    })
}

fn simulated(name: &str) -> Option<Sysctl> {
    Sysctl::ALL.into_iter().find(|it| it.name() == name)
}
