# The network of ten-peers.system.test.ts: ten peers in three organizations. They share one thread, so on a busy machine a starting peer
# needs several seconds to find the others.
name: gossip

organizations:
  - name: North
    peers: 4
  - name: South
    peers: 3
  - name: West
    peers: 3

orderers:
  - organization: Orderer
    nodes: 1

ordering:
  use: '@heddle/consensus-solo'

dissemination:
  use: '@heddle/gossip'
  options:
    election: { claimInterval: 500, leaderTimeout: 5000, startupGracePeriod: 8000 }
    antiEntropy: { interval: 300 }
    mesh: { heartbeat: 400 }

chaincodeRuntime:
  use: inline

channels:
  trade:
    batch: { timeout: 50 }

chaincodes:
  counter:
    module: ./counter-chaincode.ts
    endorsement: OR('NorthMSP.peer', 'SouthMSP.peer', 'WestMSP.peer')
