// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/chaincode-node/stub`: the chaincode's side of a runtime. Of Node.js it needs only `Buffer`,
// the text codecs and SHA-256, so a runtime can bundle it for another JavaScript engine.

export { ChaincodeError } from '@heddle/api/internal/ports/chaincode-errors'
export { asChaincode, defineChaincode } from '../shim/chaincode.ts'
export { ChaincodeStub } from '../shim/chaincode-stub.ts'
export { KeyEndorsementPolicy } from '../shim/key-endorsement-policy.ts'
export { RemoteLedger } from '../shim/remote-ledger.ts'
export { error, success, thrownResponse, toResponse } from '../shim/response.ts'
