"""Generates docs/reference/cli.md from the help of the programs."""

import re
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

PROGRAMS = ["eunoe", "eunoed"]
INTRODUCTION = """\
# Command-line reference

`eunoe` is the client and `eunoed` is the node. This page is their `--help`. Global options apply to every
subcommand and are listed once, with the program."""
GLOBAL_OPTIONS = re.compile(r"^Global options:\n(?:(?: .*)?\n)*", re.MULTILINE)

# Returns the help of a command such as ["eunoe", "cluster", "add"].
Help = Callable[[list[str]], str]


def help_from(directory: Path) -> Help:
    def run(command: list[str]) -> str:
        # Help shows the values of environment variables, so the caller's must not reach it.
        arguments = [str(directory.resolve() / command[0]), *command[1:], "--help"]
        return subprocess.run(arguments, env={"COLUMNS": "100"}, stdout=subprocess.PIPE, text=True, check=True).stdout

    return run


def page(help_of: Help) -> str:
    sections = [section for program in PROGRAMS for section in _sections(help_of, [program], set())]
    return "\n\n".join([INTRODUCTION, *sections]) + "\n"


def _sections(help_of: Help, command: list[str], listed: set[str]) -> Iterator[str]:
    text = "\n".join(line.rstrip() for line in help_of(command).splitlines()) + "\n"
    shared = "".join(GLOBAL_OPTIONS.findall(text))
    options = set(re.findall(r"^ {2,6}(?:-\w, )?(--[\w-]+)", shared, re.MULTILINE))
    if options <= listed:
        text = GLOBAL_OPTIONS.sub("", text)
    yield f"{'#' * (len(command) + 1)} {' '.join(command)}\n\n```text\n{text.strip()}\n```"
    commands = "".join(re.findall(r"^Commands(?: for .*)?:\n((?:(?: .*)?\n)*)", text, re.MULTILINE))
    for name in re.findall(r"^  (\S+)", commands, re.MULTILINE):
        if name != "help":
            yield from _sections(help_of, [*command, name], listed | options)
