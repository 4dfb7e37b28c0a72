package consul_test

import (
	"net/http"
	"testing"
)

func TestFront_UnknownPath(t *testing.T) {
	newClient(t).as("reader").do(http.MethodGet, "/v1/nothing", nil).want(http.StatusNotFound, "Invalid URL path")
}
