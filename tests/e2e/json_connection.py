"""A client of the connection layer over JSON."""
import secrets


class Connection:
    def __init__(self, node, options=""):
        self.node, self.options = node, options
        self.info, self.key, self.serial = {"state": ""}, secrets.token_hex(8), 0
        self.send()

    def send(self, *statements, options="", params=""):
        """Returns the response body."""
        self.serial += 1
        self.last = (self.info["state"], list(statements), params)
        return self._post(options)

    def retry(self):
        return self._post("retry")

    def _post(self, options):
        state, statements, params = self.last
        answer = self.node.post(f"/db/request?exact&connection={state}&connection_options={self.options},{options}&{params}", statements,
                                headers={"Idempotency-Key": self.key, "Idempotency-Serial": str(self.serial)})
        assert answer.body.startswith(b"{"), answer
        self.info = answer.json["connection"]
        return answer.json

    def run(self, *statements, **more):
        """Returns the rows of the last statement."""
        body = self.send(*statements, **more)
        assert "error" not in body and "error" not in body["results"][-1], body
        assert len(body["results"]) == len(statements), body
        return body["results"][-1].get("values", [])

    def error(self, *statements, **more):
        body = self.send(*statements, **more)
        return body.get("error") or body["results"][-1]["error"]

    @property
    def counters(self):
        return self.info["last_insert_rowid"], self.info["changes"], self.info["total_changes"]
