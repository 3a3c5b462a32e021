//! Writes small images for tests. Its functions panic if they fail.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use tar::{EntryType, Header};

use crate::digest::Digest;

/// An image, entry by entry. Missing folders are implied.
#[derive(Clone, Default)]
pub struct TestImage {
    lower_layers: Vec<Vec<u8>>,
    members: Vec<Member>,
    config: Value,
}

#[derive(Clone)]
struct Member {
    header: Header,
    path: PathBuf,
    target: Option<PathBuf>,
    contents: Vec<u8>,
    capabilities: Option<Vec<u8>>,
}

impl TestImage {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn file(self, path: impl AsRef<Path>, mode: u32, contents: impl AsRef<[u8]>) -> Self {
        self.entry(EntryType::Regular, path, mode)
            .with_last(|it| it.contents = contents.as_ref().into())
    }

    pub fn folder(self, path: impl AsRef<Path>, mode: u32) -> Self {
        self.entry(EntryType::Directory, path, mode)
    }

    pub fn link(self, path: impl AsRef<Path>, target: impl AsRef<Path>) -> Self {
        self.entry(EntryType::Symlink, path, 0o777)
            .with_last(|it| it.target = Some(target.as_ref().into()))
    }

    pub fn hard_link(self, path: impl AsRef<Path>, target: impl AsRef<Path>) -> Self {
        self.link(path, target).with_last(|it| it.header.set_entry_type(EntryType::Link))
    }

    pub fn entry(mut self, kind: EntryType, path: impl AsRef<Path>, mode: u32) -> Self {
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_mode(mode);
        let path = Path::new(".").join(path.as_ref().strip_prefix("/").unwrap_or(path.as_ref()));
        self.members.push(Member {
            header,
            path,
            target: None,
            contents: Vec::new(),
            capabilities: None,
        });
        self.owned_by(0, 0)
    }

    /// Gives the last entry an owner.
    pub fn owned_by(self, user: u32, group: u32) -> Self {
        self.with_last(|it| {
            it.header.set_uid(user.into());
            it.header.set_gid(group.into());
        })
    }

    /// Gives the last entry these effective capabilities, as `setcap` does.
    pub fn with_capabilities(self, set: u32) -> Self {
        let words = [0x0200_0001, set, 0, 0, 0];
        self.with_last(|it| it.capabilities = Some(words.map(u32::to_le_bytes).concat()))
    }

    /// A program of this machine at the same path, with its libraries.
    pub fn host_program(self, path: impl AsRef<Path>) -> Self {
        self.program(&path, &path)
    }

    /// The program `from` of this machine, with its libraries.
    pub fn program(mut self, path: impl AsRef<Path>, from: impl AsRef<Path>) -> Self {
        let needed = Command::new("ldd").arg(from.as_ref()).output().expect("ldd runs").stdout;
        for word in String::from_utf8_lossy(&needed).split_whitespace() {
            let is_new =
                |it: &str| self.members.iter().all(|old| old.path != Path::new(".").join(it));
            if word.strip_prefix('/').is_some_and(is_new) {
                self =
                    self.file(word, 0o755, std::fs::read(word).expect("the library is readable"));
            }
        }
        self.file(path, 0o755, std::fs::read(from).expect("the program is readable"))
    }

    /// The member `config` of its configuration, such as `{"Cmd": ["/app"]}`.
    pub fn config(self, json: &str) -> Self {
        Self { config: serde_json::from_str(json).expect("it is JSON"), ..self }
    }

    /// Further entries go into a new layer.
    pub fn next_layer(self) -> Self {
        Self { lower_layers: self.layers(), members: Vec::new(), ..self }
    }

    /// Its layers, each as a tar.
    pub fn layers(&self) -> Vec<Vec<u8>> {
        let top = tar_of(self.members.clone()).expect("the names are valid");
        self.lower_layers.iter().cloned().chain([top]).collect()
    }

    /// Writes an OCI layout that has only this image. `tag` may be a whole name.
    pub fn write(&self, layout: &Path, tag: &str) {
        let layers =
            Vec::from_iter(self.layers().iter().map(|it| write_blob(layout, "layer.v1.tar", it)));
        let diff_ids = Vec::from_iter(layers.iter().map(|it| &it["digest"]));
        let rootfs = json!({"type": "layers", "diff_ids": diff_ids});
        let config = json!({"os": "linux", "architecture": "amd64", "config": self.config, "rootfs": rootfs});
        let config = write_blob(layout, "config.v1+json", config.to_string());
        let manifest = json!({"schemaVersion": 2, "config": config, "layers": layers});
        write_index(layout, &[(tag, write_blob(layout, "manifest.v1+json", manifest.to_string()))]);
    }

    fn with_last(mut self, change: impl FnOnce(&mut Member)) -> Self {
        change(self.members.last_mut().expect("the layer has an entry"));
        self
    }
}

/// Returns its descriptor. `kind` is the end of its media type.
pub fn write_blob(layout: &Path, kind: &str, bytes: impl AsRef<[u8]>) -> Value {
    let digest = Digest::of(bytes.as_ref());
    let folder = layout.join("blobs/sha256");
    std::fs::create_dir_all(&folder).expect("the layout is writable");
    std::fs::write(folder.join(digest.hex()), &bytes).expect("the layout is writable");
    let media_type = format!("application/vnd.oci.image.{kind}");
    json!({"mediaType": media_type, "digest": digest.to_string(), "size": bytes.as_ref().len()})
}

/// Completes a layout with these tags and descriptors.
pub fn write_index(layout: &Path, tagged: &[(&str, Value)]) {
    let manifests = tagged.iter().cloned().map(|(tag, mut descriptor)| {
        descriptor["annotations"] = json!({oci_spec::image::ANNOTATION_REF_NAME: tag});
        descriptor
    });
    let index = json!({"schemaVersion": 2, "manifests": Vec::from_iter(manifests)});
    let version = json!({"imageLayoutVersion": "1.0.0"});
    for (name, value) in [("index.json", index), ("oci-layout", version)] {
        std::fs::write(layout.join(name), value.to_string()).expect("the layout is writable");
    }
}

fn tar_of(members: Vec<Member>) -> io::Result<Vec<u8>> {
    let mut tar = tar::Builder::new(Vec::new());
    for Member { mut header, path, target, contents, capabilities } in members {
        if let Some(value) = capabilities {
            tar.append_pax_extensions([("SCHILY.xattr.security.capability", &value[..])])?;
        }
        header.set_size(contents.len() as u64);
        match target {
            Some(target) => tar.append_link(&mut header, path, target)?,
            None => tar.append_data(&mut header, path, &contents[..])?,
        }
    }
    tar.into_inner()
}
