version: v2
modules:
  - path: proto
lint:
  use:
    - STANDARD
    - COMMENTS
  # Copies of the google.rpc.Status detail messages under their original names, for clients that generate code
  # from this directory.
  ignore:
    - proto/google
breaking:
  use:
    - FILE
