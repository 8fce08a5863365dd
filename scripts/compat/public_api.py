"""Writes Rust code that uses every public item of a release, from rustdoc's JSON.

Usage: public_api.py DOC_DIRECTORY CRATE > FILE.rs. The code compiles as long as no item is removed, renamed or retyped.
It matches no enum exhaustively and builds no struct, so additions pass.
"""

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Json = dict[str, Any]
CRATES = ["eunoe_client", "eunoe_evidence", "eunoe_proto", "eunoe_types", "eunoe_merkle"]
TRAITS = {"Clone", "Copy", "Debug", "Default", "Display", "Eq", "Error", "Hash", "Ord", "Send", "Sync", "Unpin", "FromStr"}


class UnnameableError(Exception):
    """A type that users cannot write down."""


class Crate:
    """The JSON of one crate."""

    def __init__(self, path: Path) -> None:
        self.json: Json = json.loads(path.read_text())

    def item(self, number: int) -> Json:
        return dict(self.json["index"][str(number)])

    def origin(self, number: int) -> tuple[str, ...]:
        return tuple(self.json["paths"].get(str(number), {}).get("path", ()))


class Api:
    """Public items by the paths that users write."""

    def __init__(self, directory: Path) -> None:
        self.crates = {name: Crate(directory / f"{name}.json") for name in CRATES}
        self.defined = {
            crate.origin(item["id"]): (crate, item) for crate in self.crates.values() for item in crate.json["index"].values()
        }
        self.public: dict[tuple[str, ...], str] = {}
        for name in CRATES[:3]:
            for path, crate, item in self.items(name):
                self.public.setdefault(crate.origin(item["id"]), path)

    def items(self, name: str) -> Iterator[tuple[str, Crate, Json]]:
        crate = self.crates[name]
        return self.walk(name, crate, crate.item(crate.json["root"]))

    def walk(self, path: str, crate: Crate, item: Json) -> Iterator[tuple[str, Crate, Json]]:
        yield path, crate, item
        for child in map(crate.item, item["inner"].get("module", {}).get("items", [])):
            use = child["inner"].get("use")
            if use is None:
                yield from self.walk(f"{path}::{child['name']}", crate, child)
            else:
                # An item of a foreign crate is checked by its name only.
                yield from self.walk(f"{path}::{use['name']}", *self.defined.get(crate.origin(use["id"]), (crate, child)))


class Printer:
    """Prints the types of one crate as users write them."""

    def __init__(self, api: Api, crate: Crate, this: str) -> None:
        self.api, self.crate, self.this = api, crate, this
        self.elided = ""

    def path(self, path: Json) -> str:
        origin = self.crate.origin(path["id"])
        if origin in self.api.public:
            name = self.api.public[origin]
        elif origin[:1] in [("core",), ("alloc",), ("std",)]:
            name = f"std::{origin[1]}::{origin[-1]}"
        elif origin[:1] == ("tokio",):
            name = f"tokio::{origin[1]}::{origin[-1]}"
        elif origin[:1] in [("bytes",), ("prost_types",), ("tonic",)]:
            name = f"{origin[0]}::{origin[-1]}"
        else:
            raise UnnameableError(origin)
        match path["args"]:
            case {"parenthesized": call}:
                self.elided = ""
                output = self.type(call["output"])
                return f"{name}({', '.join(map(self.type, call['inputs']))}) -> {output}"
            case {"angle_bracketed": angle}:
                arguments = [one.get("lifetime") or self.type(one["type"]) for one in angle["args"]]
                arguments += [f"{one['name']} = {self.type(one['binding']['equality']['type'])}" for one in angle["constraints"]]
                return f"{name}<{', '.join(arguments)}>"
        return name

    def bounds(self, bounds: list[Json]) -> str:
        return " + ".join(self.path(bound["trait_bound"]["trait"]) for bound in bounds if "trait_bound" in bound)

    def type(self, node: Json | None) -> str:
        match node:
            case None:
                return "()"
            case {"generic": "Self"}:
                return self.this
            case {"primitive": name} | {"generic": name}:
                return str(name)
            case {"resolved_path": path}:
                return self.path(path)
            case {"borrowed_ref": to}:
                return f"&{to['lifetime'] or self.elided} {'mut ' * to['is_mutable']}{self.type(to['type'])}"
            case {"slice": of}:
                return f"[{self.type(of)}]"
            case {"array": of}:
                return f"[{self.type(of['type'])}; {of['len']}]"
            case {"tuple": of}:
                return f"({''.join(self.type(one) + ',' for one in of)})"
            case {"impl_trait": bounds}:
                # Rust does not elide a lifetime inside of `impl Trait`.
                self.elided = "'a"
                printed, self.elided = self.bounds(bounds), ""
                return f"(impl {printed})"
            case {"dyn_trait": of}:
                return f"(dyn {' + '.join(self.path(one['trait']) for one in of['traits'])})"
        raise UnnameableError(node)

    def call(self, path: str, function: Json) -> str:
        inputs = [f"a{number}: {self.type(node)}" for number, (_, node) in enumerate(function["sig"]["inputs"])]
        generics = [
            f"{one['name']}: {self.bounds(one['kind']['type']['bounds'])}"
            for one in function["generics"]["params"]
            if "type" in one["kind"] and not one["kind"]["type"]["is_synthetic"]
        ]
        generics += [f"const {one['name']}: usize" for one in function["generics"]["params"] if "const" in one["kind"]]
        call = f"{path}({', '.join(f'a{number}' for number in range(len(inputs)))}){'.await' * function['header']['is_async']}"
        output = self.type(function["sig"]["output"])
        check = f"fn is<'a>(_: {output}) {{}} is({call})" if "impl " in output else f"let _: {output} = {call}"
        return f"async fn f<'a, {', '.join(generics)}>({', '.join(inputs)}) {{ {check}; }}"

    def field(self, field: Json) -> str:
        try:
            return self.type(field["inner"]["struct_field"])
        except UnnameableError:
            return "_"

    def fields(self, path: str, shape: Json | str) -> str:
        """A pattern of a struct or variant, and the types of its public fields."""
        inner = next(iter(shape.values())) if isinstance(shape, dict) else []
        numbers = inner["fields"] if isinstance(inner, dict) else inner
        fields = [self.crate.item(number) for number in numbers if number is not None]
        names = "".join(f"r#{one['name']}: f{one['name']}, ".replace("r#", "r#" * (not one["name"].isdigit())) for one in fields)
        types = "".join(f"let _: &{self.field(one)} = f{one['name']}; " for one in fields)
        return f"fn f<'a>(value: &{self.this}) {{ if let {path} {{ {names}.. }} = value {{ {types}}} }}"

    def members(self, implementation: Json) -> Iterator[str]:
        trait = implementation["trait"]
        if trait is None:
            for member in map(self.crate.item, implementation["items"]):
                yield from self.checks(f"<{self.this}>::r#{member['name']}", member)
        elif trait["path"].split("::")[-1] in TRAITS and not (implementation["is_negative"] or implementation["blanket_impl"]):
            yield f"fn is<T: {self.path(trait)}>() {{}} fn f<'a>() {{ is::<{self.this}>(); }}"

    def checks(self, path: str, item: Json) -> Iterator[str]:
        match item["inner"]:
            case {"function": function}:
                try:
                    yield self.call(path, function)
                except UnnameableError:
                    self.elided = ""
                    if not function["generics"]["params"]:
                        yield f"fn f<'a>() {{ let _ = {path}; }}"
                    elif not path.startswith("<"):
                        yield f"use {path} as _;"
            case {"constant": constant} | {"assoc_const": constant}:
                yield f"fn f<'a>() {{ let _: {self.type(constant['type'])} = {path}; }}"
            case {"struct": data} | {"enum": data} if all("lifetime" in one["kind"] for one in data["generics"]["params"]):
                if lifetimes := data["generics"]["params"]:
                    self.this += "<" + ", ".join("'a" for _ in lifetimes) + ">"
                if "kind" in data:
                    yield self.fields(path, data["kind"])
                for variant in map(self.crate.item, data.get("variants", [])):
                    yield self.fields(f"{path}::{variant['name']}", variant["inner"]["variant"]["kind"])
                for implementation in map(self.crate.item, data["impls"]):
                    yield from self.members(implementation["inner"]["impl"])
            case _:
                yield f"use {path} as _;"


def main() -> None:
    api = Api(Path(sys.argv[1]))
    print("// @generated by scripts/compat/public-api.sh. Do not edit.")
    for path, crate, item in api.items(sys.argv[2]):
        # The protocol's messages are checked in full under their own crate.
        is_checked_elsewhere = crate is api.crates["eunoe_proto"] and sys.argv[2] != "eunoe_proto"
        checks = [f"use {path} as _;"] if is_checked_elsewhere else Printer(api, crate, path).checks(path, item)
        print("const _: () = {" + " ".join(f"{{ {check} }}" for check in checks) + "};")


if __name__ == "__main__":
    main()
