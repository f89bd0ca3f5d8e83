# shellcheck shell=bash
# Only the webhook has a server here. TestExamples in test/bridges runs all bridges of the page against real servers.

write_certificates() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=graz \
    -keyout foxmq.d/secrets/key.pem -out foxmq.d/secrets/cert.pem
  cp foxmq.d/secrets/cert.pem foxmq.d/secrets/ca.pem
  (umask 077; echo secret > foxmq.d/secrets/database-password)
}

reject_a_message() { foxmq pub alarms/oven unacceptable -q 1; }

python3 -c '
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

class Webhook(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(400 if b"unacceptable" in body else 200)
        self.end_headers()

ThreadingHTTPServer(("127.0.0.1", 3000), Webhook).serve_forever()
' &
foxmq run --allow-anonymous-login &
ready
eventually curl -s localhost:3000
