"""A collector of OpenTelemetry's own messages and of grpcio, run by an interpreter that has them.

Arguments: a file, to which each request is added as a line of JSON; a CA, a certificate and its key.  It prints its ports.
The attribute "answer" of a request's resource says what it is to get.
"""
import concurrent.futures
import json
import sys
import threading

import grpc
from google.protobuf import json_format
from opentelemetry.proto.collector.metrics.v1 import metrics_service_pb2 as messages
from opentelemetry.proto.collector.metrics.v1 import metrics_service_pb2_grpc as service


class Collector(service.MetricsServiceServicer):
    def __init__(self, out):
        self.out, self.lock = out, threading.Lock()

    def Export(self, request, context):
        size = request.ByteSize()
        request.DiscardUnknownFields()
        line = {"request": json_format.MessageToDict(request), "unknown_bytes": size - request.ByteSize(),
                "client": [name.decode() for name in context.auth_context().get("x509_common_name", [])],
                "metadata": dict(context.invocation_metadata()), "seconds_left": context.time_remaining()}
        with self.lock:
            print(json.dumps(line), file=self.out, flush=True)
        asked = {a.key: a.value.string_value for a in request.resource_metrics[0].resource.attributes}.get("answer")
        answer = messages.ExportMetricsServiceResponse()
        answer.partial_success.SetInParent()  # empty, as OpenTelemetry's collector has it
        if asked == "refusal":
            context.abort(grpc.StatusCode.RESOURCE_EXHAUSTED, "100% voll, überall")
        if asked == "late refusal":
            context.send_initial_metadata([("then", "trailers")])
            context.abort(grpc.StatusCode.UNAVAILABLE, "not now")
        if asked == "part":
            answer.partial_success.rejected_data_points = 3
            answer.partial_success.error_message = "too old"
        return answer


def read(path):
    with open(path, "rb") as f:
        return f.read()


def main(path, ca, cert, key):
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(4))
    pairs, at = [(read(key), read(cert))], "127.0.0.1:0"
    with open(path, "a", encoding="utf-8") as out:
        service.add_MetricsServiceServicer_to_server(Collector(out), server)
        ports = {"clear": server.add_insecure_port(at),
                 "tls": server.add_secure_port(at, grpc.ssl_server_credentials(pairs)),
                 "mutual": server.add_secure_port(at, grpc.ssl_server_credentials(pairs, read(ca), True))}
        server.start()
        print(json.dumps(ports), flush=True)
        server.wait_for_termination()


if __name__ == "__main__":
    main(*sys.argv[1:])
