//! How layers are applied, and that none reaches out of the cache.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;

use quorate_image::testing::{TestImage, write_index};
use quorate_image::{Finder, Image, Index, Request};
use tar::{EntryType, Header};

use crate::project::{Project, assert_refused, gzip, marked, tar, text, zstd};

/// An image with a layer for each text. `a/` is a folder, `a>b` a link, and `a=b` a hard link. A
/// file has its name as its text.
fn image_of(layers: &[&str]) -> TestImage {
    let add = |image: TestImage, word: &str| match (word.split_once('>'), word.split_once('=')) {
        (Some((path, target)), _) => image.link(path, target),
        (_, Some((path, target))) => image.hard_link(path, target),
        _ if word.ends_with('/') => image.folder(word, 0o755),
        _ => image.file(word, 0o644, word),
    };
    layers.iter().fold(TestImage::new(), |image, it| it.split(' ').fold(image, add).next_layer())
}

fn paths(layers: &[&str]) -> String {
    let project = Project::new();
    let image = project.unpack(image_of(layers)).unwrap();
    assert!(image.entries.keys().all(|it| image.real(it).symlink_metadata().is_ok()));
    Vec::from_iter(image.entries.keys().skip(1).map(|it| &it.to_str().unwrap()[1..])).join(" ")
}

fn unpack_blob(project: &Project, tar: &[u8], blob: &[u8]) -> Result<Arc<Image>, String> {
    write_index(&project.path("image"), &[("v1", project.manifest("amd64", tar, blob))]);
    project.find("./image")
}

/// A header that the crate `tar` would refuse to write.
fn raw_header(kind: EntryType, name: &str, size: u64) -> Vec<u8> {
    let mut header = Header::new_gnu();
    header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
    header.set_entry_type(kind);
    header.set_size(size);
    header.set_cksum();
    header.as_bytes().to_vec()
}

#[test]
fn whiteouts_remove_only_what_lower_layers_have() {
    assert_eq!(paths(&["a/x a.b b c", ".wh.a .wh.b .wh.none"]), "a.b c");
    assert_eq!(paths(&["a/old", "a/new .wh.a"]), "a a/new");
    assert_eq!(paths(&["a/s/old a/old b", "a/s/new a/.wh..wh..opq a/z"]), "a a/s a/s/new a/z b");
    assert_eq!(paths(&["a", ".wh..wh..opq"]), "");
    assert_eq!(paths(&["d/x l>d", "l/ l/.wh..wh..opq"]), "d d/x l");
}

#[test]
fn files_and_folders_replace_each_other_and_folders_merge() {
    assert_eq!(paths(&["a/x b c/x d", "a b/ b/y c/ c/y d/y"]), "a b b/y c c/x c/y d d/y");
}

#[test]
fn entries_below_links_land_within_the_root() {
    assert_eq!(paths(&["u/old l>/u", "l/x l/.wh.old"]), "l u u/x");
    assert_eq!(paths(&["up>../.. up/x"]), "up x");
    assert_refused(Project::new().unpack(image_of(&["a>b b>a a/x"])), "a loop of links");
}

#[test]
fn no_link_on_disk_leads_out_of_the_root() {
    let project = Project::new();
    let outside = project.path("outside");
    std::fs::write(&outside, "secret").unwrap();
    let image = image_of(&["f d/top>/ d/up>top/../.. d/f>/f loop>loop"])
        .link("absolute", &outside)
        .link("relative", "../../../../../outside")
        .link("replaced", &outside)
        .file("replaced", 0o644, "new");
    let image = project.unpack(image).unwrap();
    for name in ["absolute", "relative", "loop", "f/.."] {
        assert!(!image.root().join(name).exists(), "{name}");
        assert_eq!(image.resolve(name.as_ref()), None);
    }
    assert_eq!(image.root().join("d/up").canonicalize().unwrap(), image.root());
    assert_eq!(std::fs::read(image.root().join("d/f")).unwrap(), b"f");
    assert_eq!(std::fs::read(&outside).unwrap(), b"secret");
    assert_refused(
        project.unpack(TestImage::new().hard_link("h", &outside)),
        "no file of the image",
    );
}

#[test]
fn a_hard_link_keeps_the_contents_when_its_target_is_replaced() {
    let project = Project::new();
    let image = project.unpack(image_of(&["a b=a", "c=b"]).file("a", 0o644, "new")).unwrap();
    assert_eq!(["a", "b", "c"].map(|it| text(&image, it)), ["new", "a", "a"]);
    let [a, b, c] = ["/a", "/b", "/c"].map(|it| &image.entries[Path::new(it)]);
    assert_eq!(b, c);
    assert_ne!(a.inode, b.inode);
    assert_eq!([a.links, b.links], [1, 2]);
}

#[test]
fn modes_and_owners_are_in_the_entries_and_devices_are_left_out() {
    let project = Project::new();
    let image = TestImage::new().folder("d", 0).file("d/f", 0o6000, "x").owned_by(7, 8);
    let image = image.entry(EntryType::Char, "c", 0o666).entry(EntryType::Fifo, "p", 0o666);
    let image = project.unpack(image.hard_link("h", "c")).unwrap();
    let entry = &image.entries[Path::new("/d/f")];
    assert_eq!([entry.mode, entry.user, entry.group], [0o6000, 7, 8]);
    assert_eq!(image.root().join("d/f").metadata().unwrap().mode() & 0o7722, 0o500);
    assert_eq!(image.entries.len(), 3);
}

#[test]
#[cfg(target_os = "linux")]
fn long_names_and_any_bytes_come_back_from_the_cache() {
    use std::os::unix::ffi::OsStrExt as _;
    let project = Project::new();
    let name = Path::new(&"n".repeat(250)).join(std::ffi::OsStr::from_bytes(b"\xff\n"));
    let first = project.unpack(TestImage::new().file(&name, 0o644, "x").link("l", &name)).unwrap();
    let second = project.find("./image").unwrap();
    assert_eq!(first.entries, second.entries);
    assert_eq!(text(&second, "l"), "x");
    assert_eq!(project.progress.take(), ["unpacking ./image"]);
}

#[test]
fn children_are_the_direct_ones() {
    let project = Project::new();
    let image = project.unpack(image_of(&["d/a/x d/a!b d/b d.x e l>d"])).unwrap();
    let names = |path: &str| Vec::from_iter(image.children(path.as_ref()).iter().map(|it| it.0));
    assert_eq!(names("/l"), ["a", "a!b", "b"]);
    assert_eq!(names("/"), ["d", "d.x", "e", "l"]);
    assert!(names("/e").is_empty());
}

#[test]
fn a_layer_may_have_several_compressed_frames_or_lack_its_end() {
    let layer = tar(marked("m"));
    let (head, tail) = layer.split_at(300);
    let skippable = b"\x50\x2a\x4d\x18\x02\0\0\0ab".to_vec();
    for blob in [[gzip(head), gzip(tail)].concat(), [zstd(head), skippable, zstd(tail)].concat()] {
        assert_eq!(text(&unpack_blob(&Project::new(), &layer, &blob).unwrap(), "mark"), "m");
    }
    let unpadded = &layer[..513];
    assert_eq!(text(&unpack_blob(&Project::new(), unpadded, unpadded).unwrap(), "mark"), "m");
}

#[test]
fn a_layer_with_another_digest_is_refused_and_not_kept() {
    let project = Project::new();
    let layer = tar(marked("good"));
    assert_refused(unpack_blob(&project, &layer, &tar(marked("evil"))), "do not have the digest");
    assert_refused(unpack_blob(&project, &layer, &gzip(&layer)[..40]), "layer 1 of image");
    assert_eq!(text(&unpack_blob(&project, &layer, &layer).unwrap(), "mark"), "good");
}

#[test]
fn impossible_and_oversized_entries_are_refused() {
    let long_name = [raw_header(EntryType::GNULongName, "x", 1 << 40), vec![b'x'; 2 << 20]];
    for (layer, words) in [
        (raw_header(EntryType::Regular, "a/../../x", 0), "leads out"),
        (raw_header(EntryType::Regular, "a/.wh...", 0), "whiteout of no file"),
        (raw_header(EntryType::Regular, ".", 0), "is no folder"),
        (raw_header(EntryType::Symlink, "l", 0), "without a target"),
        (raw_header(EntryType::Regular, "x", 1 << 40), "limit of 64 GiB"),
        (raw_header(EntryType::Regular, "x", 1 << 20), "cut short"),
        (long_name.concat(), "limit of 1 MiB"),
        (tar(image_of(&[&"a/".repeat(3000)])), "limit of 4096 bytes"),
    ] {
        assert_refused(unpack_blob(&Project::new(), &layer, &layer), words);
    }
}

#[test]
fn images_share_the_files_of_a_common_layer() {
    let project = Project::new();
    let [one, other] = ["a", "b"].map(|top| {
        let image = project.unpack(image_of(&["base", top])).unwrap();
        image.root().join("base").metadata().unwrap().ino()
    });
    assert_eq!(one, other);
}

#[test]
fn several_finders_can_unpack_an_image_at_once() {
    let project = Project::new();
    image_of(&["a", "b", "c"]).write(&project.path("image"), "v1");
    let all_have_missed = std::sync::Barrier::new(4);
    let wait = |_: &str| _ = all_have_missed.wait();
    let base = project.path("");
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                let finder = Finder::with_settings(base.clone(), project.settings.clone(), &wait);
                let found =
                    finder.find(&Request { reference: "./image".into(), ..Request::default() });
                assert_eq!(text(&found.unwrap().image, "c"), "c");
            });
        }
    });
    assert_eq!(project.path("cache/images-1/tmp").read_dir().unwrap().count(), 0);
}

#[test]
fn a_stored_index_that_is_no_tree_is_refused() {
    let project = Project::new();
    let image = project.unpack(image_of(&["f l>/"])).unwrap();
    let stored = serde_json::to_string(&Index::of(&image)).unwrap();
    for path in ["/l/f", "/../f", "f", "/"] {
        let index: Index = serde_json::from_str(&stored.replace("/f", path)).unwrap();
        let result = index.unpack(&project.path(""), |_, _| Ok(Some(&b"x"[..])));
        assert_refused(result.map_err(|it| it.to_string()), "is not possible");
    }
}

#[test]
fn images_have_the_same_contents_whatever_their_labels() {
    let unpack = |text: &str, mode, config: &str| {
        let project = Project::new();
        let image = project.unpack(TestImage::new().file("/app", mode, text).config(config));
        (image.unwrap(), project)
    };
    let (first, _folder) = unpack("one", 0o755, "{}");
    for (text, mode, config, is_same) in [
        ("one", 0o755, r#"{"Labels": {"built-by": "compose"}}"#, true),
        ("two", 0o755, "{}", false),
        ("one", 0o644, "{}", false),
        ("one", 0o755, r#"{"Env": ["MODE=new"]}"#, false),
    ] {
        let (other, _folder) = unpack(text, mode, config);
        assert_ne!(first.digest, other.digest);
        assert_eq!(first.has_same_contents(&other), is_same, "{text} {mode:o} {config}");
    }
}
