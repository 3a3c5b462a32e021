"""Builds the manual as a site that needs no clone. Usage, from the repository's root: build.py SITE [RUSTDOC]

mdBook reads a single folder, but pages link all over the repository. So the site has the repository's layout, in which
relative links keep working. Its chapters are the pages in docs/SUMMARY.md, and it carries each file that they link to.
"""

import html
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

SUMMARY = Path("docs/SUMMARY.md")
# The path of a relative link, without its anchor.
LINK = re.compile(r"(?<=\]\()[^\s():#]+(?=[)#])")
LIBRARY = re.compile(r"crates/(\w+)/src/lib\.rs")
# Browsers show these themselves. Most other files they would download, so those get a page.
SHOWN_AS_THEY_ARE = {".png", ".svg", ".json"}


def build(site: Path, rustdoc: Path | None) -> None:
    summary = LINK.sub(lambda link: str(resolve(SUMMARY, link[0])), SUMMARY.read_text())
    chapters = [Path(path) for path in LINK.findall(summary)]
    linked = {resolve(page, link) for page in chapters for link in LINK.findall(page.read_text())}
    linked = {path for path in linked if path.exists()}  # The link checker reports the others, with their page.
    pages = {path for path in linked.union(files_in(Path("docs"))) if path.suffix == ".md"}
    if missing := pages - {SUMMARY, *chapters}:
        sys.exit(f"add these pages to {SUMMARY}: {', '.join(sorted(map(str, missing)))}")

    with tempfile.TemporaryDirectory() as book:
        shutil.copytree(Path(__file__).parent, book, dirs_exist_ok=True)
        write(Path(book, "src/SUMMARY.md"), summary)
        for page in chapters:
            write(Path(book, "src", page), with_site_links(page, rustdoc))
        subprocess.run(["mdbook", "build", book, "--dest-dir", site.absolute()], check=True)

    # mdBook puts a copy of the first chapter here, where its relative links lead nowhere.
    # The link is for the link checker, and for browsers that do not follow.
    refresh = '<!doctype html><meta http-equiv="refresh" content="0; url=docs/README.html">'
    write(site / "index.html", f'{refresh}<a href="docs/README.html">The manual</a>')
    for path in linked.union(files_in(Path("docs/schemas"))) - pages:
        if path.is_dir():
            carry_folder(path, site)
        else:
            carry_file(path, site)
    if rustdoc:
        shutil.copytree(rustdoc, site / "api")


def resolve(page: Path, link: str) -> Path:
    return Path(os.path.normpath(page.parent / link))


def files_in(folder: Path) -> list[Path]:
    """The files that git does not ignore, committed or not."""
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard", str(folder)]
    names = subprocess.check_output(command, text=True).splitlines()
    return sorted(Path(name) for name in names if os.path.isfile(name))


def with_site_links(page: Path, rustdoc: Path | None) -> str:
    """The page's text, in which links to files and folders lead to the pages that show them."""

    def replace(link: re.Match[str]) -> str:
        target = resolve(page, link[0])
        if target.suffix == ".md" or not target.exists():
            return link[0]
        library = LIBRARY.fullmatch(str(target))
        if library and rustdoc and (rustdoc / f"quorate_{library[1]}").exists():
            return os.path.relpath(f"api/quorate_{library[1]}/index.html", page.parent)
        return os.path.relpath(address_of(target), page.parent)

    return LINK.sub(replace, page.read_text())


def address_of(path: Path) -> Path:
    if path.suffix == ".md":
        return path.with_suffix(".html")
    if path.is_dir():
        return path / "index.html"
    return path if path.suffix in SHOWN_AS_THEY_ARE else Path(f"{path}.html")


def carry_folder(folder: Path, site: Path) -> None:
    """Adds the folder's files, a page that lists them, and an archive of them."""
    files = files_in(folder)
    for file in files:
        carry_file(file, site)
    with tarfile.open(site / f"{folder}.tar.gz", "w:gz") as archive:
        for file in files:
            archive.add(file, file.relative_to(folder.parent))
    links = [f'<a href="{address_of(file).relative_to(folder)}">{file.relative_to(folder)}</a>' for file in files]
    write(site / address_of(folder), plain_page(folder, f"../{folder.name}.tar.gz", "\n".join(links)))


def carry_file(file: Path, site: Path) -> None:
    (site / file).parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(file, site / file)
    if address_of(file) != file:
        write(site / address_of(file), plain_page(file, file.name, html.escape(file.read_text(errors="replace"))))


def plain_page(path: Path, download: str, body: str) -> str:
    return f"""<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="color-scheme" content="light dark"><title>{path}</title>
<body style="margin: 2em; font-family: sans-serif; line-height: 1.5">
<h1>{path}</h1>
<p><a href="{download}" download>Download {Path(download).name}</a></p>
<pre>{body}</pre>
"""


def write(file: Path, text: str) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)


if __name__ == "__main__":
    build(Path(sys.argv[1]), Path(sys.argv[2]) if len(sys.argv) > 2 else None)
