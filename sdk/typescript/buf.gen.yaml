# Paths are relative to the root of the repository, where scripts/tools/buf.sh runs.
version: v2
inputs:
  - directory: proto
    exclude_paths:
      - proto/eunoe/peer
      - proto/eunoe/record
  - directory: sdk/typescript/proto
plugins:
  - local: protoc-gen-es
    out: sdk/typescript/src/generated
    opt: [target=ts, import_extension=js]
