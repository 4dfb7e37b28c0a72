package vault

import (
	"strings"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

const (
	minPage, firstPage, maxPage = 8, 64, 2048
	// maxListBytes limits the keys of one response.
	maxListBytes = 32 << 20
)

// listFolder returns the secrets and the folders directly in a folder. It skips the rest of a subfolder
// after each page, and sizes the next page by the keys that the last one had, so the work is
// proportional to the keys of the response, however many secrets the subfolders hold.
func (h *Handler) listFolder(req *request) (response, error) {
	list := &pb.ListResourcesRequest{Kind: record.KindSecret.Name(), Tenant: req.tenant, Namespace: req.namespace, Prefix: req.name, PageSize: firstPage}
	if !req.isFolder() {
		list.Prefix += "/"
	}
	var keys []string
	for size, last := 0, ""; size <= maxListBytes; {
		page, err := h.Resources.ListResources(req.ctx, list)
		if err != nil {
			return response{}, err
		}
		before := len(keys)
		for _, r := range page.GetResources() {
			if key := firstSegment(strings.TrimPrefix(r.GetSecret().GetName(), list.GetPrefix())); key != last {
				if last = key; req.foreign(list.GetPrefix()+key) == nil {
					keys, size = append(keys, key), size+len(key)
				}
			}
		}
		switch list.PageToken = page.GetNextPageToken(); {
		case list.GetPageToken() == "" && len(keys) == 0:
			return notFound, nil
		case list.GetPageToken() == "":
			return response{data: object{"keys": keys}}, nil
		case strings.HasSuffix(last, "/"):
			list.PageToken = core.SkipPrefix(list.GetPageToken(), list.GetPrefix()+last)
		}
		list.PageSize = uint32(min(max(4*(len(keys)-before), minPage), maxPage))
	}
	return response{}, fault.New(fault.TooLarge, "the names in the folder exceed %s", fault.Size(maxListBytes)).WithHint("use `supercluster secret list`")
}

// firstSegment returns a path up to and including its first slash.
func firstSegment(path string) string {
	if i := strings.IndexByte(path, '/'); i >= 0 {
		path = path[:i+1]
	}
	return strings.Clone(path)
}
