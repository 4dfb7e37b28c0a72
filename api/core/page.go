package core

import (
	"encoding/base64"

	"supercluster/internal/base/fault"
)

// PageTokenHeader is the number of bytes in a page token before the name after which it continues.
// A client can change that name, so it must stay within the prefix that was authorized.
const PageTokenHeader = 17

// SkipPrefix changes a page token so that its list continues after all names with a prefix.
func SkipPrefix(token, prefix string) string {
	raw, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(raw) < PageTokenHeader {
		return token // the list rejects it
	}
	// Names are UTF-8, which never contains the byte 0xff.
	return base64.RawURLEncoding.EncodeToString(append(raw[:PageTokenHeader], prefix+"\xff"...))
}

func pageOutsideList() error {
	return fault.Field("page_token", "the token does not belong to this list").
		WithHint("repeat the same request with next_page_token from the previous response")
}
