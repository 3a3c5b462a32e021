//! Makes the JDK's hash collections and JUnit call the classes in `crates/linux/hooks/java`.
//!
//! Methods are known by their names. One that a version lacks just gets no call.

use super::class_file::{Constants, Reference};
use super::instructions::{ARETURN, GETFIELD, INVOKESTATIC, SIPUSH};
use super::{Class, encode};

const ACONST_NULL: u8 = 1;
const ALOAD_0: u8 = 42;
const ASTORE_1: u8 = 76;
const DUP: u8 = 89;

const OBJECT: &str = "Ljava/lang/Object;";
const HASH_MAP: &str = "Ljava/util/HashMap;";
const CONCURRENT_MAP: &str = "Ljava/util/concurrent/ConcurrentHashMap;";
#[rustfmt::skip]
const LISTS_OF_MEMBERS: [&str; 6] = [
    "getDeclaredFields", "getDeclaredMethods", "getDeclaredConstructors", "getFields", "getMethods",
    "getConstructors",
];
/// In the order of their numbers in `QuorateJUnit4`.
#[rustfmt::skip]
const NOTIFICATIONS: [&str; 5] = [
    "fireTestStarted", "fireTestFinished", "fireTestFailure", "fireTestAssumptionFailed",
    "fireTestIgnored",
];

/// What a view of a map has, with its number in `QuorateIterator`.
#[derive(Clone, Copy)]
enum Part {
    Keys = 0,
    Values = 1,
    Entries = 2,
}

/// Instructions for a method.
enum Insertion {
    AtEntry(Vec<u8>),
    AtReturn(Vec<u8>),
}

impl Class {
    pub(crate) fn adapt(&mut self) -> Option<()> {
        let class = self.name().to_owned();
        for position in 0..self.file.methods.len() {
            let member = &self.file.methods[position];
            let name = self.file.constants.text(member.name)?.to_owned();
            let descriptor = self.file.constants.text(member.descriptor)?.to_owned();
            let method = Reference { class: &class, name: &name, descriptor: &descriptor };
            let Some(insertion) = insertion(method, &mut self.file.constants) else { continue };
            self.patch_method(position, |_, _, _, patch| match &insertion {
                Insertion::AtEntry(code) if patch.instruction.offset == 0 => {
                    patch.before.extend(code);
                }
                Insertion::AtReturn(code) if patch.instruction.opcode == ARETURN => {
                    patch.before.extend(code);
                }
                _ => {}
            })?;
        }
        Some(())
    }
}

fn insertion(method: Reference<'_>, constants: &mut Constants) -> Option<Insertion> {
    if method.class.starts_with("org/junit/") {
        in_junit(method, constants).map(Insertion::AtEntry)
    } else if method.class == "java/lang/Class" && LISTS_OF_MEMBERS.contains(&method.name) {
        let descriptor = &format!("([{OBJECT}{OBJECT})V");
        let hook = Reference { class: "java/lang/QuorateHashOrder", name: "members", descriptor };
        call(&[DUP, ALOAD_0], hook, constants).map(Insertion::AtReturn)
    } else {
        in_collection(method, constants)
    }
}

/// The hook replaces the action of a `forEach`, and the result of any other method.
fn in_collection(method: Reference<'_>, constants: &mut Constants) -> Option<Insertion> {
    let (part, field_of_map) = traversal(method)?;
    let (parameters, result) = method.descriptor.strip_prefix('(')?.split_once(')')?;
    let is_for_each = method.name == "forEach";
    // `ConcurrentHashMap` also has parallel forms, which take a threshold first.
    if is_for_each && !parameters.starts_with("Ljava/util/function/") {
        return None;
    }
    let mut arguments = vec![ALOAD_0];
    if let Some([name, descriptor]) = field_of_map {
        let field = constants.add_field(Reference { class: method.class, name, descriptor })?;
        arguments.extend(encode(GETFIELD, field));
    }
    arguments.extend(encode(SIPUSH, part as u16));
    let replaced = if is_for_each { parameters } else { result };
    let descriptor = &format!("({replaced}{OBJECT}I){replaced}");
    let hook = Reference { class: "java/util/QuorateMaps", name: "replace", descriptor };
    let code = call(&arguments, hook, constants)?;
    Some(match is_for_each {
        true => Insertion::AtEntry([&[ALOAD_0 + 1], &code[..], &[ASTORE_1]].concat()),
        false => Insertion::AtReturn(code),
    })
}

/// What a method goes through, and the name and type of the field with its map, unless that is `this`.
fn traversal(method: Reference<'_>) -> Option<(Part, Option<[&'static str; 2]>)> {
    let outer = Some(["this$0", HASH_MAP]);
    let viewed = Some(["map", CONCURRENT_MAP]);
    Some(match (method.class.rsplit('/').next()?, method.name) {
        ("HashMap", "keysToArray") | ("ConcurrentHashMap", "keys") => (Part::Keys, None),
        ("HashMap", "valuesToArray") | ("ConcurrentHashMap", "elements") => (Part::Values, None),
        ("HashMap", "forEach") | ("ConcurrentHashMap", "forEach" | "toString") => {
            (Part::Entries, None)
        }
        ("HashSet", "spliterator") => (Part::Keys, Some(["map", HASH_MAP])),
        (view, "iterator" | "spliterator" | "forEach") => match view {
            "HashMap$KeySet" => (Part::Keys, outer),
            "HashMap$Values" => (Part::Values, outer),
            "HashMap$EntrySet" => (Part::Entries, outer),
            "ConcurrentHashMap$KeySetView" => (Part::Keys, viewed),
            "ConcurrentHashMap$ValuesView" => (Part::Values, viewed),
            "ConcurrentHashMap$EntrySetView" => (Part::Entries, viewed),
            _ => return None,
        },
        _ => return None,
    })
}

fn in_junit(method: Reference<'_>, constants: &mut Constants) -> Option<Vec<u8>> {
    const JUNIT_4: &str = "java/lang/QuorateJUnit4";
    const JUNIT_5: &str = "java/lang/QuorateJUnit5";
    let run = Reference { class: JUNIT_5, name: "run", descriptor: &format!("({OBJECT})V") };
    let descriptor = &format!("({OBJECT}{OBJECT}{OBJECT})V");
    let report = Reference { class: JUNIT_5, name: "report", descriptor };
    // All of these methods take only objects, whose descriptors end in a semicolon.
    let parameters = method.descriptor.strip_suffix(")V")?.matches(';').count();
    match (method.name, parameters) {
        ("run", 1) => call(&[ALOAD_0], Reference { class: JUNIT_4, ..run }, constants),
        ("execute", 1) => call(&[ALOAD_0 + 1], run, constants),
        ("executionStarted", 1) => call(&[ALOAD_0, ALOAD_0 + 1, ACONST_NULL], report, constants),
        ("executionFinished" | "executionSkipped", 2) => {
            call(&[ALOAD_0, ALOAD_0 + 1, ALOAD_0 + 2], report, constants)
        }
        (name, 1) => {
            let event = NOTIFICATIONS.iter().position(|it| *it == name)?;
            let arguments = [&[ALOAD_0, ALOAD_0 + 1], &encode(SIPUSH, event as u16)[..]].concat();
            let descriptor = &format!("({OBJECT}{OBJECT}I)V");
            call(&arguments, Reference { class: JUNIT_4, descriptor, ..report }, constants)
        }
        _ => None,
    }
}

/// `arguments` are the instructions that push them.
fn call(arguments: &[u8], hook: Reference<'_>, constants: &mut Constants) -> Option<Vec<u8>> {
    Some([arguments, &encode(INVOKESTATIC, constants.add_method(hook)?)].concat())
}
