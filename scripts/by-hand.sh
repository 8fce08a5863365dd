#!/usr/bin/env bash
# Runs the commands of "Verify a receipt by hand" in docs/audit/receipts.md, exactly as printed, in a
# directory with the files that they read. Stops at the first failure and names the check, which it takes
# from the "**Title** (clause)" that starts the paragraph before each code block.
set -euo pipefail
guide="$(cd "$(dirname "$0")/.." && pwd)/docs/audit/receipts.md"
commands="$(awk '
  /^## / { on = $0 == "## Verify a receipt by hand" }
  on && /^```/ { code = !code; next }
  on && code { print; next }
  on && match($0, /^\*\*[^*]*\*\* \([^)]*\)/) {
    what = substr($0, 1, RLENGTH)
    gsub(/\*/, "", what)
    print "what=\"" what "\""
  }
' "$guide")"
cd "${1:?usage: $0 DIRECTORY}"
bash -euo pipefail -c "trap 'test \$? = 0 || echo \"not valid: \$what\" >&2' EXIT
$commands"
