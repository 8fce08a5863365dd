#!/usr/bin/env bash
# Type-checks and lints all TypeScript and JavaScript, including the tests.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/env.sh
. scripts/tools/node.sh
# The build type-checks the SDK, and the other workspaces import its declarations.
npm run --silent build --workspace @eunoe/client
for project in examples/live-chat tests/web crates/console/assets; do
    if [ -f "$project/tsconfig.json" ]; then
        node_modules/.bin/tsc --noEmit --project "$project"
    fi
done
node_modules/.bin/eslint --max-warnings 0 .
