"""Runs the chaincode in the file that the first argument names, with one thread for each invocation. Each message is a line of JSON."""

import base64
import json
import queue
import runpy
import sys
import threading

invoke = runpy.run_path(sys.argv[1])["invoke"]
replies = {}
output = threading.Lock()


class LedgerError(Exception):
    def __init__(self, code, message):
        super().__init__(message)
        self.code = code


def send(**message):
    line = json.dumps(message, default=lambda value: {"base64": base64.b64encode(value).decode()})
    with output:
        print(line, flush=True)


def run(id, call):
    def ledger(method, *args):
        send(id=id, method=method, args=args)
        reply = replies[id].get()
        if "error" in reply:
            raise LedgerError(**reply["error"])
        return reply.get("result")

    try:
        result = invoke(call, ledger) or b""
    except Exception as error:
        result = (500, str(error), b"")
    status, message, payload = result if isinstance(result, tuple) else (200, "", result)
    del replies[id]
    send(id=id, response={"status": status, "message": message, "payload": payload.encode() if isinstance(payload, str) else payload})


send()
for line in sys.stdin.buffer:
    message = json.loads(line, object_hook=lambda value: base64.b64decode(value["base64"]) if "base64" in value else value)
    if "call" in message:
        replies[message["id"]] = queue.Queue()
        threading.Thread(target=run, args=(message["id"], message["call"]), daemon=True).start()
    else:
        replies[message["id"]].put(message)
