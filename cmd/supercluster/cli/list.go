package cli

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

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

// ListAll calls a list RPC for each page, and returns the items of all pages and the first response.
// Later pages may be newer, so a watch must start from the header of the first response.
func ListAll[Request proto.Message, Response interface{ GetNextPageToken() string }, Item any](
	ctx context.Context, call func(context.Context, Request, ...grpc.CallOption) (Response, error), request Request, items func(Response) []Item,
) (all []Item, first Response, err error) {
	all, err = Pages(func(token string) ([]Item, string, error) {
		page := proto.CloneOf(request)
		m := page.ProtoReflect()
		m.Set(m.Descriptor().Fields().ByName("page_token"), protoreflect.ValueOfString(token))
		r, err := call(ctx, page)
		if token == "" {
			first = r
		}
		return items(r), r.GetNextPageToken(), err
	})
	return all, first, err
}

// ListProxies returns the proxies that are connected to any node.
func (c *Client) ListProxies(ctx context.Context) ([]*pb.Proxy, error) {
	all, _, err := ListAll(ctx, c.Proxies.ListProxies, &pb.ListProxiesRequest{PageSize: PageSize}, (*pb.ListProxiesResponse).GetProxies)
	return all, err
}
