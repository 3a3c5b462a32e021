"""The check of the API, on what rustdoc writes for a promised crate and an internal one."""

import subprocess
from pathlib import Path

import pytest
from compare import Api, breaks

INTERNAL = "pub fn exported() {} pub fn internal() {}"
PROMISED = "pub use quorate_world::exported; pub fn shown() {} #[doc(hidden)] pub fn secret() {}"


def document(folder: Path, old: str = "", new: str = "") -> str:
    folder.mkdir()
    (folder / "quorate_world.rs").write_text(INTERNAL.replace(old, new))
    (folder / "quorate_engine.rs").write_text(PROMISED.replace(old, new))
    rustdoc = [str(Path(__file__).with_name("rustdoc")), "--edition=2024", "-o", "."]
    for command in (
        ["rustc", "--crate-type=lib", "--emit=metadata", "quorate_world.rs"],
        [*rustdoc, "quorate_world.rs"],
        [*rustdoc, "quorate_engine.rs", "--extern=quorate_world=libquorate_world.rmeta"],
    ):
        subprocess.run(command, cwd=folder, check=True)
    return str(folder)


@pytest.mark.parametrize(
    ("old", "new", "is_break"),
    [
        ("internal()", "internal(_: u8)", False),
        ("secret()", "secret(_: u8)", False),
        ("exported()", "exported(_: u8)", True),
        ("shown()", "shown(_: u8)", True),
        ("pub fn shown", "#[doc(hidden)] pub fn shown", True),
    ],
)
def test_only_what_a_promised_crate_shows_has_to_stay(tmp_path: Path, old: str, new: str, is_break: bool) -> None:
    released = Api(document(tmp_path / "released"))
    current = Api(document(tmp_path / "current", old, new), released)
    assert any(breaks(released, current)) == is_break
