//! Reads and writes class files, as in chapter 4 of the JVM's specification. Only what
//! instrumenting needs is taken apart. A malformed file gives `None`.

const MAGIC: u32 = 0xcafe_babe;

/// The tags of constants.
const UTF8: u8 = 1;
const LONG: u8 = 5;
const DOUBLE: u8 = 6;
const CLASS: u8 = 7;
const FIELD_REF: u8 = 9;
const METHOD_REF: u8 = 10;
const NAME_AND_TYPE: u8 = 12;

#[derive(Debug)]
pub(super) struct ClassFile {
    version: u32,
    pub(super) constants: Constants,
    flags: u16,
    pub(super) this_class: u16,
    super_class: u16,
    interfaces: Vec<u16>,
    pub(super) fields: Vec<Member>,
    pub(super) methods: Vec<Member>,
    pub(super) attributes: Vec<Attribute>,
}

/// The bytes of each constant, with its tag. An index that is not used has none.
#[derive(Debug)]
pub(super) struct Constants(Vec<Vec<u8>>);

/// A field or a method.
#[derive(Debug)]
pub(super) struct Member {
    pub(super) flags: u16,
    pub(super) name: u16,
    pub(super) descriptor: u16,
    pub(super) attributes: Vec<Attribute>,
}

#[derive(Debug)]
pub(super) struct Attribute {
    pub(super) name: u16,
    pub(super) bytes: Vec<u8>,
}

/// The attribute `Code` of a method.
#[derive(Debug)]
pub(super) struct Code {
    pub(super) max_stack: u16,
    pub(super) max_locals: u16,
    pub(super) bytes: Vec<u8>,
    /// The start and end of what each covers, its own offset, and the class that it catches.
    pub(super) handlers: Vec<[u16; 4]>,
    pub(super) attributes: Vec<Attribute>,
}

/// The field or method that an instruction names.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reference<'a> {
    pub(super) class: &'a str,
    pub(super) name: &'a str,
    pub(super) descriptor: &'a str,
}

impl ClassFile {
    pub(super) fn parse(file: &[u8]) -> Option<ClassFile> {
        let input = &mut Reader(file);
        input.u32().filter(|it| *it == MAGIC)?;
        let class = ClassFile {
            version: input.u32()?,
            constants: Constants::parse(input)?,
            flags: input.u16()?,
            this_class: input.u16()?,
            super_class: input.u16()?,
            interfaces: input.list(Reader::u16)?,
            fields: input.list(Member::parse)?,
            methods: input.list(Member::parse)?,
            attributes: input.list(Attribute::parse)?,
        };
        input.0.is_empty().then_some(class)
    }

    pub(super) fn to_bytes(&self) -> Vec<u8> {
        let mut out = [MAGIC, self.version].map(u32::to_be_bytes).concat();
        put_list(&mut out, &self.constants.0, |constant, out| out.extend(constant));
        put(&mut out, &[self.flags, self.this_class, self.super_class]);
        put_list(&mut out, &self.interfaces, |interface, out| put(out, &[*interface]));
        put_list(&mut out, &self.fields, Member::write);
        put_list(&mut out, &self.methods, Member::write);
        put_list(&mut out, &self.attributes, Attribute::write);
        out
    }

    /// With slashes, as in `java/util/List`.
    pub(super) fn name(&self) -> Option<&str> {
        self.constants.class(self.this_class)
    }

    /// The flags of a member that this class declares.
    pub(super) fn flags_of(&self, reference: Reference<'_>) -> Option<u16> {
        self.name().filter(|name| *name == reference.class)?;
        let is_meant = |it: &&Member| {
            self.constants.text(it.name) == Some(reference.name)
                && self.constants.text(it.descriptor) == Some(reference.descriptor)
        };
        self.fields.iter().chain(&self.methods).find(is_meant).map(|it| it.flags)
    }
}

impl Constants {
    fn parse(input: &mut Reader<'_>) -> Option<Constants> {
        let count = usize::from(input.u16()?);
        let mut all = vec![Vec::new()];
        while all.len() < count {
            let mut ahead = Reader(input.0);
            let tag = ahead.u8()?;
            let len = match tag {
                UTF8 => 3 + usize::from(ahead.u16()?),
                CLASS | 8 | 16 | 19 | 20 => 3,
                15 => 4,
                3 | 4 | FIELD_REF..=NAME_AND_TYPE | 17 | 18 => 5,
                LONG | DOUBLE => 9,
                _ => return None,
            };
            all.push(input.take(len)?.to_vec());
            if matches!(tag, LONG | DOUBLE) {
                all.push(Vec::new());
            }
        }
        Some(Constants(all))
    }

    fn after_tag(&self, index: u16) -> Option<Reader<'_>> {
        self.0.get(usize::from(index))?.get(1..).map(Reader)
    }

    pub(super) fn text(&self, index: u16) -> Option<&str> {
        str::from_utf8(self.after_tag(index)?.0.get(2..)?).ok()
    }

    fn class(&self, index: u16) -> Option<&str> {
        self.text(self.after_tag(index)?.u16()?)
    }

    pub(super) fn reference(&self, index: u16) -> Option<Reference<'_>> {
        let [class, name_and_type] = self.after_tag(index)?.words()?;
        let [name, descriptor] = self.after_tag(name_and_type)?.words()?.map(|it| self.text(it));
        Some(Reference { class: self.class(class)?, name: name?, descriptor: descriptor? })
    }

    /// The position of the first attribute of a name.
    pub(super) fn find(&self, attributes: &[Attribute], name: &str) -> Option<usize> {
        attributes.iter().position(|it| self.text(it.name) == Some(name))
    }

    /// Returns the index of the new constant, unless there are too many.
    pub(super) fn add_method(&mut self, method: Reference<'_>) -> Option<u16> {
        self.add_reference(METHOD_REF, method)
    }

    pub(super) fn add_field(&mut self, field: Reference<'_>) -> Option<u16> {
        self.add_reference(FIELD_REF, field)
    }

    fn add_reference(&mut self, tag: u8, member: Reference<'_>) -> Option<u16> {
        let texts = [member.class, member.name, member.descriptor];
        let [class, name, descriptor] = texts.map(|it| self.add(UTF8, &[it.len() as u16], it));
        let class = self.add(CLASS, &[class?], "")?;
        let name_and_type = self.add(NAME_AND_TYPE, &[name?, descriptor?], "")?;
        self.add(tag, &[class, name_and_type], "")
    }

    fn add(&mut self, tag: u8, words: &[u16], text: &str) -> Option<u16> {
        let mut constant = vec![tag];
        put(&mut constant, words);
        constant.extend(text.bytes());
        self.0.push(constant);
        Some(u16::try_from(self.0.len()).ok()? - 1)
    }
}

impl Member {
    fn parse(input: &mut Reader<'_>) -> Option<Member> {
        let [flags, name, descriptor] = input.words()?;
        Some(Member { flags, name, descriptor, attributes: input.list(Attribute::parse)? })
    }

    fn write(&self, out: &mut Vec<u8>) {
        put(out, &[self.flags, self.name, self.descriptor]);
        put_list(out, &self.attributes, Attribute::write);
    }
}

impl Attribute {
    fn parse(input: &mut Reader<'_>) -> Option<Attribute> {
        Some(Attribute { name: input.u16()?, bytes: input.block()? })
    }

    fn write(&self, out: &mut Vec<u8>) {
        put(out, &[self.name]);
        put_block(out, &self.bytes);
    }
}

impl Code {
    pub(super) fn parse(attribute: &Attribute) -> Option<Code> {
        let input = &mut Reader(&attribute.bytes);
        Some(Code {
            max_stack: input.u16()?,
            max_locals: input.u16()?,
            bytes: input.block()?,
            handlers: input.list(Reader::words)?,
            attributes: input.list(Attribute::parse)?,
        })
    }

    pub(super) fn to_bytes(&self) -> Vec<u8> {
        let mut out = Vec::new();
        put(&mut out, &[self.max_stack, self.max_locals]);
        put_block(&mut out, &self.bytes);
        put_list(&mut out, &self.handlers, |handler, out| put(out, handler));
        put_list(&mut out, &self.attributes, Attribute::write);
        out
    }
}

/// The bytes that have not been read yet.
pub(super) struct Reader<'a>(pub(super) &'a [u8]);

impl<'a> Reader<'a> {
    pub(super) fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        self.0.split_off(..len)
    }

    pub(super) fn u8(&mut self) -> Option<u8> {
        self.0.split_off_first().copied()
    }

    pub(super) fn u16(&mut self) -> Option<u16> {
        self.take(2)?.try_into().ok().map(u16::from_be_bytes)
    }

    pub(super) fn u32(&mut self) -> Option<u32> {
        self.take(4)?.try_into().ok().map(u32::from_be_bytes)
    }

    pub(super) fn words<const N: usize>(&mut self) -> Option<[u16; N]> {
        let mut words = [0; N];
        for word in &mut words {
            *word = self.u16()?;
        }
        Some(words)
    }

    /// Items after their count.
    pub(super) fn list<T>(&mut self, item: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        (0..self.u16()?).map(|_| item(self)).collect()
    }

    /// Bytes after their length.
    fn block(&mut self) -> Option<Vec<u8>> {
        let len = self.u32()?;
        self.take(len as usize).map(Vec::from)
    }
}

pub(super) fn put(out: &mut Vec<u8>, words: &[u16]) {
    out.extend(words.iter().flat_map(|word| word.to_be_bytes()));
}

fn put_list<T>(out: &mut Vec<u8>, items: &[T], write: impl Fn(&T, &mut Vec<u8>)) {
    put(out, &[items.len() as u16]);
    items.iter().for_each(|item| write(item, out));
}

fn put_block(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend((bytes.len() as u32).to_be_bytes());
    out.extend(bytes);
}
