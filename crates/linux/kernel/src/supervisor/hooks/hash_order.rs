//! Tells a JVM the order of a hash collection or of a class's members, at their first use.
//!
//! Only what the project's code causes is varied. The JDK may rely on its own implementation, and
//! the bugs of a build tool or of JUnit are not the user's.

use std::collections::BTreeMap;

use super::java_classes::JavaClasses;
use crate::conditions::REVERSED_HASH_ORDER;
use crate::kernel::Kernel;
use crate::kernel::features::name_of;
use crate::observations::Observation;
use crate::tracee::Memory;

/// The answer for the JDK's own order.
const PLAIN: i64 = -1;
const MAX_STACK_BYTES: u64 = 1 << 16;
const JDK_PACKAGES: [&str; 5] = ["java.", "javax.", "jdk.", "sun.", "com.sun."];
/// The parts of the JDK that just hand an order on to their callers.
const PASSING_PACKAGES: [&str; 3] = ["java.util", "java.util.concurrent", "java.util.stream"];
#[rustfmt::skip]
const PASSING_CLASSES: [&str; 10] = [
    "QuorateHashOrder", "Class", "Iterable", "String", "StringBuilder", "AbstractStringBuilder",
    "StringBuffer", "StringConcatHelper", "PrintStream", "PrintWriter",
];

struct Frame<'a> {
    class: &'a str,
    method: &'a str,
    line: &'a str,
}

#[derive(Clone, Debug, Default)]
pub(super) struct HashOrders {
    /// How many collections each iteration has had a seed for.
    counts: BTreeMap<String, u64>,
}

impl HashOrders {
    pub(super) fn answer(
        &mut self,
        kernel: &mut Kernel,
        classes: &JavaClasses,
        memory: Memory,
        [stack, len, ..]: [u64; 6],
    ) -> i64 {
        let stack = memory.read(stack, len.min(MAX_STACK_BYTES) as usize).unwrap_or_default();
        let Some(iteration) = describe(&String::from_utf8_lossy(&stack), classes) else {
            return PLAIN;
        };
        let world = &mut kernel.world;
        world.observations.note(match world.awaited_concurrency {
            Some(_) => Observation::HashOrderAtStart,
            None => Observation::HashOrder,
        });
        let conditions = &world.config.conditions;
        let is_chosen = conditions.hash_order_of.as_ref().is_none_or(|it| it.contains(&iteration));
        let Some(seed) = conditions.hash_order.filter(|_| is_chosen) else { return PLAIN };
        world.observations.varied_iterations.insert(iteration.clone());
        self.seed_of_next(iteration, seed).into()
    }

    /// Two collections with equal keys may differ in their order, as they do with another capacity. Each
    /// iteration counts for itself, so that an experiment that leaves one out changes no other.
    fn seed_of_next(&mut self, iteration: String, seed: u32) -> u32 {
        let place = name_of(&iteration);
        let count = self.counts.entry(iteration).or_default();
        *count += 1;
        if seed == REVERSED_HASH_ORDER { seed } else { name_of((seed, place, *count)) as u32 }
    }
}

/// Such as "the HashSet at Cart.java:12 (Cart.total)". `None` if it is not to be varied.
fn describe(stack: &str, classes: &JavaClasses) -> Option<String> {
    let mut frames = stack.lines().filter_map(Frame::parse).peekable();
    let in_jdk = Vec::from_iter(std::iter::from_fn(|| frames.next_if(Frame::is_of_jdk)));
    if !in_jdk.iter().all(Frame::passes_order_on) {
        return None;
    }
    let (own, source) = frames.find_map(|it| classes.source_of(it.class).map(|path| (it, path)))?;
    let hooked = in_jdk.iter().find(|it| !it.simple_name().starts_with("Quorate"))?;
    let what = match hooked.simple_name() {
        "Class" => format!("{}()", hooked.method),
        _ if in_jdk.iter().any(|it| it.simple_name() == "HashSet") => "the HashSet".to_owned(),
        map => format!("the {map}"),
    };
    let file = source.rsplit('/').next()?;
    Some(format!("{what} at {file}:{} ({}.{})", own.line, own.simple_name(), own.method))
}

impl<'a> Frame<'a> {
    fn parse(line: &'a str) -> Option<Frame<'a>> {
        let mut fields = line.split('\t');
        Some(Frame { class: fields.next()?, method: fields.next()?, line: fields.next()? })
    }

    /// That of the outermost class.
    fn simple_name(&self) -> &'a str {
        let name = self.class.rsplit('.').next().unwrap_or_default();
        name.split('$').next().unwrap_or_default()
    }

    fn is_of_jdk(&self) -> bool {
        JDK_PACKAGES.iter().any(|it| self.class.starts_with(it))
    }

    fn passes_order_on(&self) -> bool {
        let package = self.class.rsplit_once('.').unwrap_or_default().0;
        PASSING_PACKAGES.contains(&package) || PASSING_CLASSES.contains(&self.simple_name())
    }
}
