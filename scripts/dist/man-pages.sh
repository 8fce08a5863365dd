#!/usr/bin/env bash
# Writes a man page for a program and for each of its subcommands, from their --help.
#   scripts/dist/man-pages.sh PROGRAM DIRECTORY
set -euo pipefail
program=$1
directory=$2
version="$("$program" --version | cut -d' ' -f2)"
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT

page() { # page NAME SEE-ALSO [SUBCOMMAND...]
    local name=$1 related=$2 help children child summary
    shift 2
    # Help shows the values of environment variables, which must not reach the pages.
    help="$(env -i "$program" "$@" --help)"
    children="$(sed -n '/^Commands.*:$/,/^$/s/^  \([a-z][a-z0-9-]*\).*/\1/p' <<<"$help" | sed '/^help$/d')"
    summary="$(sed -n '1{s/\. .*//;s/\.$//;p}' <<<"$help")"
    for child in $children; do
        related+="${related:+, }$name-$child(1)"
        page "$name-$child" "$name(1)" "$@" "$child"
    done
    # Converts clap's layout to GNU's, which help2man reads: headings, further usage lines, and the
    # paragraphs of an option as one.
    sed -E 's/^(Commands[A-Za-z ]*|Arguments|[A-Za-z ]*[Oo]ptions):$/*\1*\n/; s/^ {7}(eunoed? )/  or:  \1/' <<<"$help" |
        perl -0pe 's/\.?\n *\n( {10}Possible)/.\n$1/g; s/\n *\n(?= {10})/\n/g;
            s/^ {10}- (\S+): +(.*)/          $1 ($2)/mg;
            s/^ {2,6}([-<[].*)\n {10}/  $1  /mg; 1 while s/^(  [-<[].*)\n {10}/$1 /m' >"$work/help"
    printf '#!/bin/sh\nexec cat "%s/help"\n' "$work" >"$work/$name"
    chmod +x "$work/$name"
    printf '[SEE ALSO]\n.ad l\n.nh\n%s\n' "${related//-/\\-}" >"$work/include"
    help2man --no-info --locale C.UTF-8 --name "$summary" --source "Eunoe $version" --manual "Eunoe manual" \
        --version-string "$version" --include "$work/include" "$work/$name" | gzip -9n >"$directory/$name.1.gz"
}

mkdir -p "$directory"
page "$(basename "$program")" ""
