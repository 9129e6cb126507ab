# The network of the letter of credit example: two banks, a carrier and a separate ordering organization.
# To use another file: npm start -- --config FILE
name: letter-of-credit

organizations:
  - name: ImporterBank
  - name: ExporterBank
  - name: Carrier

orderers:
  - organization: Orderer
    nodes: 1

ordering:
  use: solo

channels:
  trade: {}

chaincodes:
  letters:
    module: ./dist/chaincode.js
    # Neither bank can change a letter alone. The bill of lading has its own key-level policy: see `issue` in the chaincode.
    endorsement: AND('ImporterBankMSP.peer', 'ExporterBankMSP.peer')
    # The commercial terms, the accounts and the reasons for refusals. The carrier and the orderers get only their hashes.
    collections:
      - name: banks
        policy: OR('ImporterBankMSP.member', 'ExporterBankMSP.member')

storage:
  folder: ./.heddle
