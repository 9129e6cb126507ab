# The development network that the image runs by default. Mount a volume at /data to keep its keys and ledgers.
name: dev
organizations: [Org1, Org2]
chaincodes:
  kv: { module: ./kv.mjs }
storage: { folder: /data }
services:
  orderer0.orderer: { address: '${HEDDLE_HOST:-localhost}:7050', listen: '0.0.0.0:7050' }
  peer0.org1: { address: '${HEDDLE_HOST:-localhost}:7051', listen: '0.0.0.0:7051' }
  peer0.org2: { address: '${HEDDLE_HOST:-localhost}:9051', listen: '0.0.0.0:9051' }
operations: 0.0.0.0:9443
log:
  level: ${HEDDLE_LOG_LEVEL:-warn}
