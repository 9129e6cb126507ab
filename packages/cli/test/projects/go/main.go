// A key-value chaincode for the tests of Go support. It also reports on its own process.
package main

import (
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/hyperledger/fabric-chaincode-go/v2/shim"
	"github.com/hyperledger/fabric-protos-go-apiv2/peer"
)

// The tests edit this line to cause a rebuild.
const version = "first"

type store struct{}

func (store) Init(shim.ChaincodeStubInterface) *peer.Response {
	return shim.Success(nil)
}

func (store) Invoke(stub shim.ChaincodeStubInterface) *peer.Response {
	function, args := stub.GetFunctionAndParameters()
	switch function {
	case "put":
		fmt.Println("storing", args[0])
		return respond(nil, stub.PutState(args[0], []byte(args[1])))
	case "get":
		return respond(stub.GetState(args[0]))
	case "version":
		return shim.Success([]byte(version))
	case "pid":
		return shim.Success(fmt.Append(nil, os.Getpid()))
	case "environment":
		return shim.Success([]byte(strings.Join(os.Environ(), "\n")))
	case "panic":
		panic("as requested")
	}
	return shim.Error("unknown function " + function)
}

func respond(payload []byte, err error) *peer.Response {
	if err != nil {
		return shim.Error(err.Error())
	}
	return shim.Success(payload)
}

func main() {
	log.Fatal(shim.Start(store{}))
}
