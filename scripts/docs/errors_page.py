"""Generates docs/reference/errors.md from the places where the node and the server construct an API error.

Every UPPER_CASE string literal must be a reason whose gRPC code is known, or match NOT_A_REASON. A reason that is
constructed in a new way therefore fails the check instead of being left off the page.
"""

import re
from collections import defaultdict
from collections.abc import Iterator

import markup
import rust
from repository import Files

SOURCES = tuple(f"crates/{name}/src/" for name in ("cluster", "chat", "desk", "rights", "node", "server"))
INTRODUCTION = """\
# Error reference

A failed call returns a gRPC status with a `google.rpc.ErrorInfo` detail in the domain `eunoe`. Programs should
compare its `reason`, which is stable. Messages are for people and may change. If one field of the request is at
fault, a `google.rpc.BadRequest` detail names it. The `ErrorInfo` has two metadata keys:

| Key | Value | Meaning |
|---|---|---|
| `retry` | `never` | The same call fails again. |
| `retry` | `same_request_id` | Repeat the call with the same request id. At most one attempt takes effect. |
| `retry` | `after` | Repeat the call after the delay in the `google.rpc.RetryInfo` detail. |
| `retry` | `other_node` | Call another node. |
| `outcome` | `no_effect` | The call changed nothing. |
| `outcome` | `partial` | Part of the work is done. Repeating the call resumes it. |
| `outcome` | `unknown` | The call may have taken effect, or may take effect later. |

## Reasons

In a message, … stands for a value that the node fills in."""
VARIES = "*Depends on the cause.*"
LITERAL = re.compile(r'"([A-Z][A-Z0-9_]+)"')
# Environment variables, placeholders in help, the names of gRPC's own codes, and the reason of an audit event.
NOT_A_REASON = re.compile(
    r'(?:env!\(|value_name = |trim_start_matches\(|\bCode::\w+ => |const BRAKED: &str = )"\w+"$|"EUNOE_\w+"$'
)
CODE = r"\w*Code::(\w+)"


class Source:
    """One file, in which constants that hold a reason are replaced by their values."""

    def __init__(self, text: str, constants: dict[str, str], constructors: dict[str, str]) -> None:
        for name, value in constants.items():
            text = re.sub(rf"\b{name},", f"{value},", text)
        self.code = text
        self.constructors = constructors
        self.groups = list(rust.groups(self.code).values())
        self.functions = list(rust.functions(self.code))

    def error_at(self, literal: re.Match[str]) -> tuple[str, str] | None:
        """Returns the gRPC code and the message that belong to a literal, if an error is constructed with it."""
        at = literal.start()
        group = next((group for group in self.groups if group.start < at < group.end), None)
        function = next((f for f in reversed(self.functions) if f.body.start < at < f.body.end), None)
        if not group or not function:
            return None
        calls = [call for call in self.groups if self._call(call)]
        before = self.code[:at].rstrip()
        if group in calls and literal[0] in group.items:
            return self._error(group, function)
        # `Error { reason: "REASON", ..Error::constructor(field, message) }`
        if before.endswith(":") and (inner := [call for call in calls if at < call.start < group.end]):
            return self._error(inner[-1], function)
        # `let (reason, text) = match .. { .. => ("REASON", "text") }`, used by the function's last constructor.
        names = re.findall(r"let \(\w+, (\w+)\) = match", self.code[function.body.start : at])
        later = [call for call in calls if at < call.start < function.body.end]
        if names and later and len(group.items) == 2 and group.items[0] == literal[0]:
            return self._error(later[-1], function, {names[-1]: rust.first_string(group.items[1]) or VARIES})
        # `with_error_info("REASON", ..)`, used by `Status::with_error_details(code, "message", details)`.
        if before.endswith("with_error_info(") and later and (call := self._call(later[-1])):
            return call[0], rust.first_string(later[-1].items[1]) or VARIES
        # `Variant => "REASON"` in one method, and `Variant => "message"` in another.
        if arm := re.search(r"(::\w+ =>)$", before):
            messages = re.findall(rf'{arm[1]}[\s{{]*("[^"]* [^"]*")', self.code)
            use = re.search(rf"{CODE},\s*\w+\.{function.name}\(\)", self.code)
            if use and messages:
                return use[1], rust.first_string(messages[0]) or VARIES
        return None

    def _call(self, group: rust.Group) -> tuple[str, str] | None:
        """Returns the gRPC code and the message expression, if the brackets are a constructor's arguments."""
        callee = re.search(r"[A-Z]\w*::(\w+)$", self.code[max(group.start - 80, 0) : group.start])
        if not callee or self.code[group.start] != "(" or len(group.items) < 2:
            return None
        if code := re.fullmatch(CODE, group.items[0]):
            return code[1], group.items[-1]
        return (self.constructors[callee[1]], group.items[1]) if callee[1] in self.constructors else None

    def _error(self, call: rust.Group, function: rust.Function, known: dict[str, str] | None = None) -> tuple[str, str]:
        known = known or {}
        code, message = self._call(call) or ("", "")
        if message in known:
            return code, known[message]
        if re.fullmatch(r"\w+", message):
            scope = 0 if message.isupper() else function.body.start
            message = rust.binding(self.code[scope:], message, call.start - scope) or ""
        text = rust.first_string(message) if re.match(r'"|format!', message) else None
        return code, re.sub(r"\{(\w*)[^}]*\}", lambda name: known.get(name[1], "…"), text) if text else VARIES


def _constructors(code: str) -> Iterator[tuple[str, str]]:
    """Yields the functions that construct an error with a fixed gRPC code, and that code."""
    for function in rust.functions(code):
        fixed = re.search(rf"\bSelf::\w+\(\s*{CODE},", code[function.body.start : function.body.end])
        if fixed and len(function.parameters) >= 2:
            yield function.name, fixed[1]


class ErrorsPage:
    def __init__(self, files: Files) -> None:
        self.code = {path: rust.without_comments(text) for path, text in rust.sources(files, *SOURCES).items()}
        self.problems: list[str] = []

    def render(self) -> str:
        everything = "\n".join(self.code.values())
        constants = dict(re.findall(r'const (\w+): &str = ("[A-Z][A-Z0-9_]+");', everything))
        constructors = dict(pair for code in self.code.values() for pair in _constructors(code))
        messages: defaultdict[tuple[str, str], set[str]] = defaultdict(set)
        unexplained = []
        for path, code in self.code.items():
            source = Source(code, constants, constructors)
            for literal in LITERAL.finditer(source.code):
                if NOT_A_REASON.search(source.code, max(literal.start() - 80, 0), literal.end()):
                    continue
                if error := source.error_at(literal):
                    messages[literal[1], re.sub(r"(?<=.)([A-Z])", r"_\1", error[0]).upper()].add(error[1])
                else:
                    unexplained.append((path, literal[1]))
        reasons = {reason for reason, _ in messages}
        self.problems += [f"{path}: cannot find the gRPC code of {name}" for path, name in unexplained if name not in reasons]
        rows = [
            [f"`{reason}`", f"`{code}`", "<br>".join(text.replace("<", "&lt;") for text in sorted(texts))]
            for (reason, code), texts in sorted(messages.items())
        ]
        return f"{INTRODUCTION}\n\n{markup.table(['Reason', 'gRPC code', 'Messages'], rows)}\n"
