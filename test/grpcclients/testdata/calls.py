"""Makes the calls that standard input describes; see caller in calls_test.go."""
import sys

import grpc

channels = {}
for line in sys.stdin:
    target, path, count, *headers = line.split()
    if target not in channels:
        channels[target] = grpc.insecure_channel("xds:///" + target)
    call = channels[target].unary_unary(path)
    results = []
    for n in range(int(count)):
        metadata = [tuple(header.replace("#", str(n)).split("=")) for header in headers]
        try:
            results.append(call(b"", timeout=12, metadata=metadata).decode())
        except grpc.RpcError as error:
            results.append(str(error.code().value[0]))
    print(*results, flush=True)
