"""A real gRPC client of Python: calls xds:///web without end and says who answers, or "failed", whenever that changes."""
import sys
import time

import grpc

call = grpc.insecure_channel("xds:///web").unary_unary("/demo.Echo/Who")
last = ""
while True:
    try:
        now = call(b"", timeout=1).decode()
    except grpc.RpcError as error:
        now = "failed"
        if now != last:
            print(error.details(), file=sys.stderr, flush=True)
    if now != last:
        last = now
        print(now, flush=True)
    time.sleep(0.02)
