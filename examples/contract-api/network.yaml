# Two organizations that run a chaincode package written for Fabric. Chaincode named in a config file runs in confined processes by default.
name: contract-api

organizations:
  - name: Org1
  - name: Org2

ordering:
  use: solo

chaincodes:
  assets:
    module: ./chaincode/index.js
    endorsement: AND('Org1MSP.peer', 'Org2MSP.peer')

storage: memory
