//! Decides whether a host or a call that the simulation lacks may be why a run has failed.
//!
//! The kernel knows which program has asked in vain, but not for which of its tests. So a request
//! counts against a test only if that test's own error is a refusal, or if the diagnosis can confirm
//! it by a run of that test alone. In doubt the test just fails, and its report lists the request.

use quorate_engine::campaign::Failure;
use quorate_linux::kernel::{Kernel, RequestKind, UnmetRequest};
use quorate_run_core::failures::assertion::Assertion;
use quorate_run_core::plan::Plan;

use super::adapter_files::Reported;
use crate::findings::Obstacle;
use crate::test_output::TestOutput;

/// How libc, Go, Java, Node, curl and Python's requests say that a host is out of reach.
const ERRORS_OF_HOSTS: [&str; 13] = [
    "name or service not known",
    "temporary failure in name resolution",
    "no address associated with hostname",
    "name does not resolve",
    "network is unreachable",
    "no such host",
    "unknownhostexception",
    "enotfound",
    "eai_again",
    "enetunreach",
    "fetch failed",
    "could not resolve host",
    "max retries exceeded with url",
];
/// The errors with which the kernel refuses a call. Node has its own words for the last.
const ERRORS_OF_CALLS: [&str; 6] = [
    "function not implemented",
    "operation not permitted",
    "operation not supported",
    "invalid argument",
    "inappropriate ioctl for device",
    "enotty",
];

/// `of_imports` has the requests that came before the first test, and so belong to no single one.
pub(super) fn of_run(
    plan: &Plan,
    kernel: &Kernel,
    output: &[String],
    failure: Option<&Failure>,
    of_imports: &[UnmetRequest],
) -> Vec<Obstacle> {
    let mut requests = kernel.world.unmet_requests.clone();
    let signature = failure.filter(|_| !requests.is_empty()).map(Failure::signature);
    if let Some(Assertion { test, .. }) = signature.as_ref().and_then(Assertion::of_signature) {
        let message = message_of(test, kernel, output);
        requests.retain(|request| {
            let can_be_confirmed = plan.tests.can_select() && !of_imports.contains(request);
            can_be_confirmed || is_refusal(&message, request.kind)
        });
    }
    Vec::from_iter(requests.iter().map(|request| match request.kind {
        RequestKind::Host => Obstacle::OutsideNetwork,
        RequestKind::Call => Obstacle::UnsimulatedCall,
    }))
}

fn message_of(test: &str, kernel: &Kernel, output: &[String]) -> String {
    let output = TestOutput::of(output);
    let failed = Reported::read(kernel).complete(output.results(), &output).failed;
    let own = failed.into_iter().find(|failed| failed.name == test);
    own.map(|own| own.message.join("\n")).unwrap_or_default()
}

fn is_refusal(message: &str, kind: RequestKind) -> bool {
    let errors = match kind {
        RequestKind::Host => &ERRORS_OF_HOSTS[..],
        RequestKind::Call => &ERRORS_OF_CALLS,
    };
    let message = message.to_lowercase();
    errors.iter().any(|error| message.contains(error))
}
