//! The names of the host's kernel and processor, and what its `/proc` says of it.

use std::process::Command;

/// The kernel's release, such as `6.1.0-18-amd64`.
pub fn kernel_release() -> Option<String> {
    sysctl("kernel/osrelease").or_else(|| output_of("uname", &["-r"]))
}

pub fn processor_name() -> Option<String> {
    if cfg!(target_os = "macos") {
        return output_of("/usr/sbin/sysctl", &["-n", "machdep.cpu.brand_string"]);
    }
    // Linux on Arm has only the number of the design.
    field("/proc/cpuinfo", "model name").or_else(|| field("/proc/cpuinfo", "CPU part"))
}

pub(super) fn sysctl(name: &str) -> Option<String> {
    Some(std::fs::read_to_string(format!("/proc/sys/{name}")).ok()?.trim().to_owned())
}

/// The value in the first line `NAME: VALUE` of a file.
pub(super) fn field(file: &str, name: &str) -> Option<String> {
    let text = std::fs::read_to_string(file).ok()?;
    let mut fields = text.lines().filter_map(|line| line.split_once(':'));
    fields.find(|(found, _)| found.trim() == name).map(|(_, value)| value.trim().to_owned())
}

fn output_of(program: &str, arguments: &[&str]) -> Option<String> {
    let output = Command::new(program).args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
