//go:build integration

package consul_test

import (
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"

	"supercluster/api/consul/query"
)

func TestQuery_RandomTemplatesRenderPieceByPiece(t *testing.T) {
	t.Parallel()
	pieces := [][2]string{
		{"${name.full}", "geo-db"},
		{"${ name.prefix }", "geo"},
		{"${name.suffix}", "-db"},
		{"${match(0)}", "o-db"},
		{"${match( 1 )}", "db"},
		{"${match(9)}", ""},
		{"${match(-1)}", ""},
		{"${agent.segment}", ""},
		{"$${name.full}", "${name.full}"},
		{"$x", "$x"},
		{"}", "}"},
		{"é", "é"},
	}
	random := rand.New(rand.NewPCG(44, 1))
	tags, want := make([]string, 200), make([]string, 200)
	for i := range tags {
		for range random.IntN(6) {
			piece := pieces[random.IntN(len(pieces))]
			tags[i], want[i] = tags[i]+piece[0], want[i]+piece[1]
		}
	}
	c := newClient(t)
	d := query.Definition{
		Name: "geo", Template: query.TemplateOptions{Type: "name_prefix_match", Regexp: "o-(.*)"}, Service: query.Selector{Service: "db", Tags: tags},
	}
	body, err := json.Marshal(d)
	c.must(err)
	id := c.createQuery(string(body))
	var explained struct{ Query query.Definition }
	if c.get("/v1/query/geo-db/explain").into(&explained); !slices.Equal(explained.Query.Service.Tags, want) {
		t.Errorf("got %q, want %q", explained.Query.Service.Tags, want)
	}
	var stored []query.Definition
	if c.get("/v1/query/" + id).into(&stored); !slices.Equal(stored[0].Service.Tags, tags) {
		t.Error("rendering changed the template")
	}
	for _, bad := range []string{"${", "${}", "${name.full", "${match()}", "${match(1}", "${1)}"} {
		d.Service.Tags = []string{bad}
		c.do(http.MethodPut, "/v1/query/"+id, d).want(http.StatusInternalServerError, "Bad format")
	}
}
