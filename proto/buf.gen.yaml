version: v2
clean: true
plugins:
  - local: ["node", "../node_modules/ts-proto/protoc-gen-ts_proto"]
    out: generated
    opt:
      - esModuleInterop=true
      - importSuffix=.ts
      # Only definitions and types, so that generated code does not load grpc-js.
      - outputServices=grpc-js
      - outputClientImpl=false
      - forceLong=bigint
      - env=node
      - useOptionals=messages
      - oneof=unions-value
      - outputTypeRegistry=false
      - outputJsonMethods=false
      - exportCommonSymbols=false
      - removeEnumPrefix=true
      - enumsAsLiterals=true
      - unrecognizedEnum=false
