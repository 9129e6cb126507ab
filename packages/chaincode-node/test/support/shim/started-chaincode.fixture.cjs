'use strict'
const shim = require('fabric-shim')
const Chaincode = require('./shim-chaincode.fixture.cjs')

shim.start(new Chaincode())
