"""compare.py RELEASED CURRENT: names each change that could stop a user's program from compiling.

Both folders hold rustdoc's JSON of all crates. An API has offers, which have to stay: paths, signatures, fields and
implemented traits. It also has demands, which must not grow: the fields of a literal, the arms of a match, and the
items of a trait's implementation. An item may move or get a new name, if its old path still leads to it.

A hidden item is no offer. So hiding one counts as removing it.
"""

import json
import sys
from collections.abc import Iterator
from itertools import filterfalse
from pathlib import Path
from typing import Any

Json = Any
# A crate's name, and an id in its file.
Key = tuple[str, int]

# The crates and modules that the manual shows. What they re-export is promised with them.
PROMISED = [f"quorate_{name}" for name in Path(__file__).with_name("promised.txt").read_text().split()]
# Programs on stable Rust cannot name these.
UNSTABLE_TRAITS = {"Freeze", "UnsafeUnpin", "StructuralPartialEq", "TrivialClone"}
# These keys of the JSON say nothing that their value does not.
UNSPOKEN = {"resolved_path", "primitive", "generic", "type", "args", "trait", "trait_bound", "bounds"}


def kind_and_body(item: Json) -> tuple[str, Json]:
    [(kind, body)] = item["inner"].items()
    return kind, body


def is_hidden(item: Json) -> bool:
    return "doc(hidden)" in str(item["attrs"])


def is_promised(path: str) -> bool:
    return any(f"{path}::".startswith(f"{promised}::") for promised in PROMISED)


class Api:
    def __init__(self, folder: str, released: "Api | None" = None) -> None:
        files = sorted(Path(folder).glob("quorate_*.json"))
        self.crates = {file.stem: json.loads(file.read_bytes()) for file in files}
        if not self.crates:
            sys.exit(f"{folder} has no JSON of rustdoc")
        self.definitions = {
            (tuple(summary["path"]), summary["kind"]): (name, int(id))
            for name, crate in self.crates.items()
            for id, summary in crate["paths"].items()
            if summary["crate_id"] == 0 and id in crate["index"]
        }
        self.offers: set[str] = set()
        self.demands: dict[str, set[str]] = {}
        roots = [(name, crate["root"]) for name, crate in self.crates.items()]
        public = [found for root in roots for found in self.walk(root[0], root, ())]
        self.paths = [(path, key) for path, key in public if is_promised(path)]
        # Both sides call a type by the first of its released paths.
        known = {path for path, _ in (released or self).paths}
        self.names: dict[Key, str] = {}
        for path, key in sorted(self.paths, key=lambda found: (found[0] not in known, found[0])):
            self.names.setdefault(key, path)
        for path, key in self.paths:
            self.describe(path, key, self.names[key])

    def item(self, key: Key) -> Json:
        return self.crates[key[0]]["index"][str(key[1])]

    def resolve(self, crate: str, id: int | None) -> Key | None:
        """The definition behind an id, through other crates of ours and aliases that only rename."""
        key: Key | None = None
        if id is not None and str(id) in self.crates[crate]["index"]:
            key = (crate, id)
        elif summary := self.crates[crate]["paths"].get(str(id)):
            key = self.definitions.get((tuple(summary["path"]), summary["kind"]))
        alias = key and self.item(key)["inner"].get("type_alias")
        if key and alias and (target := alias["type"].get("resolved_path")):
            arguments = (target["args"] or {}).get("angle_bracketed", {}).get("args", [])
            if all("lifetime" in argument or "generic" in argument.get("type", {}) for argument in arguments):
                return self.resolve(key[0], target["id"]) or key
        return key

    def walk(self, path: str, key: Key, parents: tuple[Key, ...]) -> Iterator[tuple[str, Key]]:
        """Each public path below a module, or below an enum whose variants are imported."""
        if key in parents:
            return
        body = kind_and_body(self.item(key))[1]
        for id in body.get("items", body.get("variants")):
            child = self.item((key[0], id))
            use = child["inner"].get("use")
            target = self.resolve(key[0], use["id"] if use else id)
            name = f"{path}::{use['name'] if use else child['name']}"
            if is_hidden(child) or target and is_hidden(self.item(target)):
                continue
            if target is None:
                self.offers.add(f"use {path}::{use['source']}::*" if use["is_glob"] else f"use {name}")
            elif use and use["is_glob"]:
                yield from self.walk(path, target, (*parents, key))
            elif child["visibility"] != "crate":
                yield name, target
                if "module" in self.item(target)["inner"]:
                    yield from self.walk(name, target, (*parents, key))

    def show(self, crate: str, node: Json, owner: str) -> str:
        """A type or a bound as text, in which neither ids nor private paths appear."""
        if isinstance(node, list):
            return ", ".join(filter(None, (self.show(crate, part, owner) for part in node)))
        if not isinstance(node, dict):
            return owner if node == "Self" else "" if node in (None, False, "none") else str(node)
        if "id" in node:
            summary = self.crates[crate]["paths"].get(str(node["id"]), {"path": node["path"].split("::")})
            name = self.names.get(self.resolve(crate, node["id"]) or ("", 0), summary["path"][-1])
            return f"{name}{self.show(crate, node['args'], owner)}"
        parts = []
        for field, value in node.items():
            text = self.show(crate, value, owner)
            if field == "lifetime" and value != "'static" or not text:
                continue
            if field == "angle_bracketed":
                parts.append(f"<{text}>")
            elif field == "borrowed_ref":
                parts.append(f"&{text}")
            else:
                parts.append(field if value is True else text if field in UNSPOKEN else f"{field}({text})")
        return " ".join(parts)

    def describe(self, path: str, key: Key, owner: str) -> None:
        """Notes the offers and demands of an item. `owner` is the type that `Self` means."""
        crate = key[0]
        item = self.item(key)
        kind, body = kind_and_body(item)
        is_exhaustive = "non_exhaustive" not in item["attrs"]

        def show(node: Json) -> str:
            return self.show(crate, node, owner)

        def members(ids: list[int | None]) -> list[Json]:
            found = [self.item((crate, id)) for id in ids if id is not None]
            for member in filterfalse(is_hidden, found):
                self.describe(f"{path}::{member['name']}", (crate, member["id"]), owner)
            return found

        def names(ids: list[int | None]) -> set[str]:
            return {member["name"] for member in members(ids)}

        if kind == "function":
            inputs = show([type for _, type in body["sig"]["inputs"]])
            signature = f"({inputs}) -> {show(body['sig']['output']) or '()'} {show(body['generics'])}"
            self.offers.add(f"{'async ' * body['header']['is_async']}fn {path}{signature}".strip())
            if body["header"]["is_const"]:
                self.offers.add(f"const fn {path}")
        elif kind in ("constant", "assoc_const", "static", "type_alias"):
            self.offers.add(f"{path}: {show(body['type'])}")
        elif kind == "struct_field":
            self.offers.add(f"field {path}: {show(body)}")
        else:
            self.offers.add(f"{kind} {path}")

        if kind in ("struct", "variant"):
            shape = body["kind"] if isinstance(body["kind"], dict) else {"unit": []}
            form, fields = next(iter(shape.items()))
            ids = fields["fields"] if isinstance(fields, dict) else fields
            given = names(ids)
            has_private = fields["has_stripped_fields"] if isinstance(fields, dict) else None in ids
            if is_exhaustive and not has_private:
                self.demands[f"a {form} literal of {path}"] = given
        elif kind == "enum":
            variants = names(body["variants"])
            if is_exhaustive:
                self.demands[f"a match of {path}"] = variants
        elif kind == "trait":
            needed = {member["name"] for member in members(body["items"]) if not has_default(member)}
            self.demands[f"an impl of {path}"] = needed | {show(bound) for bound in body["bounds"]}
            if body["is_dyn_compatible"]:
                self.offers.add(f"dyn {path}")
        if kind in ("struct", "enum", "trait"):
            parameters = [(parameter["name"], parameter["kind"]) for parameter in body["generics"]["params"]]
            self.demands[f"a use of {path}"] = {
                f"parameter {position + 1} {show(details)}".strip()
                for position, (_, details) in enumerate(parameters)
                if not next(iter(details.values())).get("default")
            }
            for id in body.get("impls", body.get("implementations")):
                block = self.item((crate, id))["inner"]["impl"]
                if block["trait"] is None:
                    members(block["items"])
                elif block["blanket_impl"] and not self.resolve(crate, block["trait"]["id"]):
                    # Other crates' blanket implementations follow from the rest. One of ours may replace a plain
                    # one, and rustdoc lists it only for the types that meet its bounds.
                    continue
                elif not (block["is_negative"] or show(block["trait"]) in UNSTABLE_TRAITS):
                    self.offers.add(f"impl {show(block['trait'])} for {show(block['for'])}")


def has_default(member: Json) -> bool:
    kind, body = kind_and_body(member)
    return bool(body[{"function": "has_body", "assoc_const": "value", "assoc_type": "type"}[kind]])


def breaks(released: Api, current: Api) -> Iterator[str]:
    for offer in sorted(released.offers - current.offers):
        yield f"gone or changed: {offer}"
    for use, needs in sorted(released.demands.items()):
        if use not in current.demands:
            yield f"no longer possible: {use}"
        elif more := current.demands[use] - needs:
            yield f"{use} now needs {', '.join(sorted(more))}"


if __name__ == "__main__":
    old = Api(sys.argv[1])
    found = list(breaks(old, Api(sys.argv[2], old)))
    if found:
        sys.exit("\n".join([*found, "Keep what the manual of the last release shows."]))
    print(f"{len(PROMISED)} libraries keep their {len(old.offers)} offers, and demand no more than the release")
