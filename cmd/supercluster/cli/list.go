package cli

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
)

// PageSize is the number of items that one list call requests.
const PageSize = 500

// Pages calls fetch for each page of a list and returns all items.
func Pages[T any](fetch func(token string) ([]T, string, error)) ([]T, error) {
	var all []T
	for token := ""; ; {
		items, next, err := fetch(token)
		if err != nil {
			return nil, err
		}
		all = append(all, items...)
		if next == "" {
			return all, nil
		}
		token = next
	}
}

// ListProxies returns the proxies that are connected to any node.
func (c *Client) ListProxies(ctx context.Context) ([]*pb.Proxy, error) {
	return Pages(func(token string) ([]*pb.Proxy, string, error) {
		r, err := c.Proxies.ListProxies(ctx, &pb.ListProxiesRequest{PageSize: PageSize, PageToken: token})
		return r.GetProxies(), r.GetNextPageToken(), err
	})
}
