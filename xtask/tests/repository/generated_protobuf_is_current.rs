//! The committed code of the `.proto` files is the one that was made from them.

use std::fs;

#[test]
fn the_generated_code_was_made_from_these_files() {
    let proto = quorate_testing::repository().join("crates/store/proto");
    let generated = proto.join("src/generated");
    let mut found = Vec::new();
    for folder in [&proto.join("proto"), &generated] {
        for entry in fs::read_dir(folder).expect("it is part of the crate") {
            let path = entry.expect("it can be listed").path();
            let name = path.file_name().expect("it has one").to_string_lossy().into_owned();
            if name != "checksums.txt" {
                let checksum = crc32c::crc32c(&fs::read(&path).expect("it can be read"));
                found.push(format!("{checksum:08x} {name}"));
            }
        }
    }
    found.sort_by(|one, other| one[9..].cmp(&other[9..]));
    let known = fs::read_to_string(generated.join("checksums.txt")).expect("it was generated");
    assert_eq!(
        found,
        known.lines().collect::<Vec<_>>(),
        "run 'cargo run --manifest-path xtask/protobuf/Cargo.toml'"
    );
}
