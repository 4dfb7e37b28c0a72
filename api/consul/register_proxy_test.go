//go:build integration

package consul_test

import (
	"net/http"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestProxyParts_WrongTypesAreRejected(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	for _, part := range []string{
		`"Expose": {"Checks": "true"}`, `"Expose": []`, `"Expose": {"paths": [{"listener_port": "1"}]}`,
		`"TransparentProxy": {"DialedDirectly": 1}`, `"EnvoyExtensions": {}`, `"AccessLogs": "on"`,
	} {
		proxy := `"Proxy": {` + part + `}`
		for path, body := range map[string]string{
			"/v1/agent/service/register": `{"Name": "p", ` + proxy + `}`,
			catalogRegister:              `{"Node": "n", "Address": "127.0.0.5", "Service": {"Service": "p", ` + proxy + `}}`,
			"/v1/txn":                    `[{"Service": {"Verb": "set", "Node": "n1", "Service": {"ID": "p", "Service": "p", ` + proxy + `}}}]`,
		} {
			c.do(http.MethodPut, path, body).want(http.StatusBadRequest, "invalid Proxy.")
		}
	}
}

func TestProxyParts_StoredOnesAreRepaired(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	_, err := pb.NewRegistryServiceClient(c.conn).RegisterInstance(t.Context(), &pb.RegisterInstanceRequest{Instance: &pb.Instance{
		Namespace: c.namespace, Service: "p", Id: "p@n1", Node: "n1", Address: "127.0.0.5", Port: 80,
		Consul: &pb.ConsulService{Id: "p", Fields: `{"Proxy":{"Expose":{"Paths":{"listener_port":2}},"AccessLogs":"on"}}`},
	}})
	c.must(err)
	c.get("/v1/catalog/service/p").want(http.StatusOK, `"Expose":{"Paths":[{"ListenerPort":2}]}}`)
}
