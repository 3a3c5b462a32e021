//! Inserts calls of the hooks into Java's class files.
//!
//! A class that cannot be read stays as it is, so that the JVM reports it. So does a method that
//! would exceed a limit of the format: 64 KiB of code, or 32 KiB for a jump. Static initializers
//! get no hooks.

mod accesses;
mod adapters;
mod class_file;
mod instructions;
mod relocation;

use quorate_hooks::protocol::{HOOK_CLASS, JavaHook, MAX_PROBES, PROBE_LOW_BITS, PROBE_METHOD};

use self::class_file::{ClassFile, Code, Reader, Reference};
use self::instructions::{INVOKESTATIC, Instruction, NEW, SIPUSH};
use self::relocation::Patch;
use crate::places::Access;

const STATIC_INITIALISER: &str = "<clinit>";
/// The flag of a method that the compiler has made up.
const ACC_SYNTHETIC: u16 = 0x1000;

#[derive(Debug)]
pub(crate) struct Class {
    file: ClassFile,
    /// The constant of each hook's method.
    hooks: Vec<u16>,
}

/// An instruction that has a hook before it.
#[derive(Debug)]
pub(crate) struct Site {
    pub(crate) method: String,
    pub(crate) line: Option<u32>,
    pub(crate) access: Access,
    /// It is equal for sites that may reach the same memory.
    pub(crate) target: u64,
}

/// A call that shows that a line has run.
#[derive(Debug)]
pub(crate) struct Probe {
    pub(crate) line: u32,
    /// The method that begins here, unless it has no name in the source.
    pub(crate) function: Option<String>,
}

impl Class {
    pub(crate) fn parse(bytes: &[u8]) -> Option<Class> {
        let mut file = ClassFile::parse(bytes)?;
        let class = HOOK_CLASS.to_str().ok()?;
        let mut hooks = Vec::new();
        for hook in JavaHook::ALL {
            let [name, descriptor] = hook.signature().map(|it| it.to_str().ok());
            let method = Reference { class, name: name?, descriptor: descriptor? };
            hooks.push(file.constants.add_method(method)?);
        }
        Some(Class { file, hooks })
    }

    /// With slashes, as in `java/util/List`.
    pub(crate) fn name(&self) -> &str {
        self.file.name().unwrap_or_default()
    }

    /// The path of its source, from the root of the packages.
    pub(crate) fn source(&self) -> Option<String> {
        let ClassFile { constants, attributes, .. } = &self.file;
        let attribute = &attributes[constants.find(attributes, "SourceFile")?];
        let package = self.name().trim_end_matches(|letter| letter != '/');
        Some(format!("{package}{}", constants.text(Reader(&attribute.bytes).u16()?)?))
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        self.file.to_bytes()
    }

    /// Each hook gets this number, and the position of its site in the result.
    pub(crate) fn hook_accesses(&mut self, number: u16) -> Vec<Site> {
        let mut sites = Vec::new();
        self.patch_methods(|class, method, line, patch| {
            let Some(found) = accesses::classify(&class.file, patch.instruction) else { return };
            let Some(place) = u16::try_from(sites.len()).ok().filter(|it| *it < u16::MAX) else {
                return;
            };
            let site = |access| Site { method: method.into(), line, access, target: found.target };
            sites.push(site(found.kind));
            patch.before = [encode(SIPUSH, number), encode(SIPUSH, place)].concat();
            if found.calls_collection {
                sites.push(site(Access::Write));
                patch.before.extend(class.call(JavaHook::EnterCollection));
                patch.after.extend(class.call(JavaHook::LeaveCollection));
            } else {
                patch.before.extend(class.call(JavaHook::Access));
            }
        });
        sites
    }

    /// For a collection of the JDK. A thread that stalls before each of its writes shows others all
    /// states in between, and reading stays as fast as it was.
    pub(crate) fn hook_writes(&mut self) {
        self.patch_methods(|class, method, _, patch| {
            if method != "<init>" && accesses::is_write(patch.instruction) {
                patch.before.extend(class.call(JavaHook::CollectionWrite));
            }
        });
    }

    /// Puts a probe at the beginning of each line. Their numbers count from `first`.
    pub(crate) fn probe_lines(&mut self, first: usize) -> Option<Vec<Probe>> {
        let [class, name, descriptor] = PROBE_METHOD;
        let callee = self.file.constants.add_method(Reference { class, name, descriptor })?;
        let mut probes = Vec::new();
        for position in 0..self.file.methods.len() {
            probes.extend(
                self.probe_method(position, callee, first + probes.len()).unwrap_or_default(),
            );
        }
        (first + probes.len() <= MAX_PROBES).then_some(probes)
    }

    fn probe_method(&mut self, position: usize, callee: u16, first: usize) -> Option<Vec<Probe>> {
        let is_synthetic = self.file.methods[position].flags & ACC_SYNTHETIC != 0;
        let mut probes = Vec::<Probe>::new();
        self.patch_method(position, |class, method, line, patch| {
            let is_written = !is_synthetic || method.contains("lambda");
            let is_new = |line: &u32| probes.last().is_none_or(|last| last.line != *line);
            let Some(line) = line.filter(|line| is_written && is_new(line)) else { return };
            let number = first + probes.len();
            let [high, low] = [number >> PROBE_LOW_BITS, number % (1 << PROBE_LOW_BITS)]
                .map(|part| encode(SIPUSH, part as u16));
            // Stack map frames know an object by the offset of its `new`, so nothing may precede that.
            let side =
                if patch.instruction.opcode == NEW { &mut patch.after } else { &mut patch.before };
            *side = [high, low, encode(INVOKESTATIC, callee)].concat();
            let is_entry = probes.is_empty() && !is_synthetic && method != STATIC_INITIALISER;
            let owner = class.name().rsplit('/').next().filter(|_| is_entry);
            probes.push(Probe { line, function: owner.map(|it| format!("{it}.{method}")) });
        })?;
        Some(probes)
    }

    fn call(&self, hook: JavaHook) -> [u8; 3] {
        encode(INVOKESTATIC, self.hooks[hook as usize])
    }

    /// `fill` gets the name of the method and the line of each instruction.
    fn patch_methods(&mut self, mut fill: impl FnMut(&Class, &str, Option<u32>, &mut Patch<'_>)) {
        for position in 0..self.file.methods.len() {
            // Other threads wait for a class that is being initialised.
            if self.file.constants.text(self.file.methods[position].name)
                != Some(STATIC_INITIALISER)
            {
                self.patch_method(position, &mut fill);
            }
        }
    }

    fn patch_method(
        &mut self,
        position: usize,
        mut fill: impl FnMut(&Class, &str, Option<u32>, &mut Patch<'_>),
    ) -> Option<()> {
        let constants = &self.file.constants;
        let method = &self.file.methods[position];
        let name = constants.text(method.name)?;
        let attribute = constants.find(&method.attributes, "Code")?;
        let code = Code::parse(&method.attributes[attribute])?;
        let table = constants.find(&code.attributes, "LineNumberTable");
        let lines = table.and_then(|it| Reader(&code.attributes[it].bytes).list(Reader::words));
        let mut lines = lines.unwrap_or_default();
        lines.sort_unstable();
        let mut patches = Vec::new();
        for instruction in instructions::decode(&code.bytes)? {
            let mut patch = Patch { before: Vec::new(), instruction, after: Vec::new() };
            fill(self, name, line_of(instruction, &lines), &mut patch);
            patches.push(patch);
        }
        let bytes = relocation::apply(&code, &patches, constants)?.to_bytes();
        self.file.methods[position].attributes[attribute].bytes = bytes;
        Some(())
    }
}

fn encode(opcode: u8, operand: u16) -> [u8; 3] {
    let [high, low] = operand.to_be_bytes();
    [opcode, high, low]
}

/// `lines` has the first offset and the number of each line, in order.
fn line_of(instruction: Instruction<'_>, lines: &[[u16; 2]]) -> Option<u32> {
    let begun = lines.partition_point(|[start, _]| *start <= instruction.offset);
    lines[..begun].last().map(|[_, line]| (*line).into())
}
