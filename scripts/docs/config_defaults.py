"""Evaluates the Rust expressions that give configuration keys their defaults."""

import math
import re

import rust


def evaluate(expression: str, code: str, offset: int, workspace: list[str]) -> str | None:
    """Returns the value, as TOML, of an expression at an offset of `code`, or None if it is not a constant.

    It follows constants, variables and the fields of `Default` implementations anywhere in the workspace.
    """
    expression = re.sub(r"\s*\n\s*", "", expression)
    if re.fullmatch(r'"[^"]*"|\d+\.\d+|true|false', expression):
        return expression
    if re.fullmatch(r"\d[\d_]*( \* \d[\d_]*)*( << \d+)?", expression):
        product, _, shift = expression.partition(" << ")
        return str(math.prod(map(int, product.split(" * "))) << int(shift or 0))
    if default := re.fullmatch(r"(?:\w+::)*(\w+)::default\(\)((?:\.\w+)+)", expression):
        return _default_field(default[1], default[2][1:].split("."), workspace)
    path = re.fullmatch(r"(\w+)((?:\.\w+)*)", expression)
    if path and (value := rust.binding(code, path[1], offset)):
        return evaluate(value + path[2], code, offset, workspace)
    return None


def _default_field(type_name: str, fields: list[str], workspace: list[str]) -> str | None:
    for code in workspace:
        start = code.find(f"impl Default for {type_name} {{")
        if start < 0:
            continue
        functions = list(rust.functions(code))
        body = next(function.body for function in functions if function.body.start > start)
        arguments: dict[str, str] = {}
        if call := re.fullmatch(r"Self::(\w+)\((.*)\)", body.items[0]):
            constructor = next(function for function in functions if function.name == call[1])
            arguments = dict(zip(constructor.parameters, call[2].split(", ")))
            body = constructor.body
        value = code[body.start + 1 : body.end]
        for field in fields:
            items = [item for group in rust.groups(value).values() for item in group.items]
            values = [item.removeprefix(f"{field}:").strip() for item in items if item.split(":")[0] == field]
            if not values:
                return None
            value = values[-1]
        return evaluate(arguments.get(value, value), code, body.end, workspace)
    return None
