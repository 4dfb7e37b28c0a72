//go:build dependencies

package consul

// These imports keep the client, and what its tests need, in go.mod.
import (
	_ "github.com/google/go-cmp/cmp"
	_ "github.com/hashicorp/consul/api"
	_ "github.com/hashicorp/consul/sdk/testutil"
	_ "github.com/stretchr/testify/mock"
	_ "github.com/stretchr/testify/require"
)
