//! A folder with images and a cache of its own.

use std::cell::RefCell;
use std::io::Write as _;
use std::path::PathBuf;
use std::sync::Arc;

use quorate_base::Error;
use quorate_image::testing::{TestImage, write_blob};
use quorate_image::{Finder, Image, Request, Settings};
use serde_json::{Value, json};

pub(crate) struct Project {
    folder: tempfile::TempDir,
    pub(crate) settings: Settings,
    pub(crate) progress: RefCell<Vec<String>>,
}

impl Project {
    pub(crate) fn new() -> Project {
        let folder = tempfile::tempdir().unwrap();
        let settings = Settings { cache: Some(folder.path().join("cache")), ..Settings::default() };
        Project { folder, settings, progress: RefCell::default() }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Asks a new finder, as a new start of quorate does. An error lacks the project's path.
    pub(crate) fn ask<T>(
        &self,
        ask: impl FnOnce(&Finder<'_>) -> Result<T, Error>,
    ) -> Result<T, String> {
        let progress = |line: &str| self.progress.borrow_mut().push(line.to_owned());
        let answer = ask(&Finder::with_settings(self.path(""), self.settings.clone(), &progress));
        answer.map_err(|it| it.to_string().replace(self.path("").to_str().unwrap(), ""))
    }

    pub(crate) fn find(&self, reference: &str) -> Result<Arc<Image>, String> {
        Ok(self
            .ask(|it| it.find(&Request { reference: reference.into(), ..Request::default() }))?
            .image)
    }

    pub(crate) fn unpack(&self, image: TestImage) -> Result<Arc<Image>, String> {
        image.write(&self.path("image"), "v1");
        self.find("./image")
    }

    /// The text with which an image was [`marked`].
    pub(crate) fn mark_of(&self, reference: &str) -> String {
        text(&self.find(reference).unwrap(), "/mark")
    }

    /// Adds an image to the layout `image`. Its only layer is `tar`, which is stored as `blob`.
    pub(crate) fn manifest(&self, architecture: &str, tar: &[u8], blob: &[u8]) -> Value {
        let layout = self.path("image");
        let config = write_blob(&layout, "config.v1+json", self.configuration(architecture, tar));
        let manifest =
            json!({"config": config, "layers": [write_blob(&layout, "layer.v1.tar", blob)]});
        write_blob(&layout, "manifest.v1+json", manifest.to_string())
    }

    /// What `docker save` wrote before version 25.
    pub(crate) fn docker_archive(&self, name: &str, mark: &str) -> Vec<u8> {
        let layer = tar(marked(mark));
        let manifest = json!([{"Config": "c.json", "RepoTags": [name], "Layers": ["a/layer.tar"]}]);
        tar(TestImage::new()
            .link("a/layer.tar", "../b/layer.tar")
            .file("b/layer.tar", 0o644, &layer)
            .file("c.json", 0o644, self.configuration("amd64", &layer))
            .file("manifest.json", 0o644, manifest.to_string()))
    }

    fn configuration(&self, architecture: &str, tar: &[u8]) -> String {
        let rootfs = json!({"diff_ids": [write_blob(&self.path("scratch"), "", tar)["digest"]]});
        json!({"os": "linux", "architecture": architecture, "rootfs": rootfs}).to_string()
    }
}

pub(crate) fn marked(mark: &str) -> TestImage {
    TestImage::new().file("/mark", 0o644, mark)
}

pub(crate) fn tar(image: TestImage) -> Vec<u8> {
    image.layers().remove(0)
}

pub(crate) fn text(image: &Image, path: &str) -> String {
    String::from_utf8(image.read(path.as_ref()).unwrap()).unwrap()
}

pub(crate) fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

pub(crate) fn zstd(bytes: &[u8]) -> Vec<u8> {
    ruzstd::encoding::compress_to_vec(bytes, ruzstd::encoding::CompressionLevel::Fastest)
}

#[track_caller]
pub(crate) fn assert_refused<T: std::fmt::Debug>(result: Result<T, String>, words: &str) {
    let error = result.unwrap_err();
    assert!(error.contains(words), "{error}");
}
