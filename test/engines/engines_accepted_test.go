package engines

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"supercluster/xds/routing"
)

// acceptedDifference reports whether the engines may differ in one value of their observations.
type acceptedDifference func(c comparison, key string) bool

var (
	ambiguousHost = regexp.MustCompile(`[@%]|^[^[].*:.*\D|^\[[^]]*$`)
	invalidEscape = regexp.MustCompile(`^[^?]*%[[:xdigit:]]?([^[:xdigit:]]|$)`)
	escapedDots   = regexp.MustCompile(`(?i)(%2e\.?|\\\.+);`)
	invalidClient = regexp.MustCompile(`^X-(Forwarded-For|Real-IP):( ,|.*(unknown|:80|DB8:0:|[, ]$|, *,))`)
	oddSlashes    = regexp.MustCompile(`(?i)//|%2F|\\`)
)

// acceptedDifferences are all known differences in the handling of a request. The docs must list each one.
var acceptedDifferences = []acceptedDifference{
	// Both reject a malformed request, but not with the same response.
	func(c comparison, _ string) bool { return c.envoy.rejected() && c.builtin.rejected() },
	// The built-in proxy also rejects hosts and escapes that a backend could read differently.
	func(c comparison, _ string) bool {
		return c.builtin.rejected() && (ambiguousHost.MatchString(c.host) || strings.Contains(c.target, "%%32e") ||
			strings.Contains(c.target, "%00") || c.settings.GetKeepSlashes() && invalidEscape.MatchString(c.target))
	},
	// Envoy rejects bytes beyond ASCII in the target of HTTP/1.
	func(c comparison, _ string) bool {
		return c.envoy.rejected() && c.protocol != "HTTP/2" && strings.ContainsFunc(c.target, func(r rune) bool { return r > unicode.MaxASCII })
	},
	// With keep_slashes, Envoy guesses the route before it merges slashes, and refuses the request if it was wrong.
	func(c comparison, _ string) bool {
		return c.settings.GetKeepSlashes() && oddSlashes.MatchString(c.target) && c.envoy.replied("307", "403", "grpc 2", "grpc 7")
	},
	// Envoy resolves /..; but forwards /%2e%2e; as /..; which a servlet container then resolves.
	func(c comparison, _ string) bool { return escapedDots.MatchString(c.target) },
	// Envoy believes the first line of a repeated client_ip_header, which the client may have sent.
	func(c comparison, _ string) bool {
		return c.settings.GetClientIpHeader() == "x-real-ip" && c.sends("X-Real-IP") > 1
	},
	// If a trusted network states an invalid or noncanonical address, both find the same client, but no `clients` of Envoy's routes match.
	func(c comparison, key string) bool {
		if key == "backend header x-envoy-external-address" && c.envoy[key] != "" && c.builtin[key] != "" {
			return false
		}
		return len(c.settings.GetTrustedNetworks()) > 0 && c.from == "127.0.0.2" && slices.ContainsFunc(c.headers, invalidClient.MatchString)
	},
	// The built-in proxy recognizes gRPC by the first line of a repeated Content-Type.
	func(c comparison, _ string) bool {
		return c.sends("Content-Type") > 1 && c.builtin["header grpc-status"] != ""
	},
	// It also streams such a body, where Envoy buffers it and sends its length.
	func(c comparison, key string) bool {
		return c.sends("Content-Type") > 1 && c.sends("Content-Type: application/grpc") > 0 &&
			(key == "backend header content-length" || key == "backend header transfer-encoding")
	},
	// For some redirects, the templates of Envoy's response see the request without the changes of its transform.
	func(c comparison, key string) bool {
		return key == "header x-c" && c.envoy["backend"] == "" && c.envoy["header location"] != "" && c.envoy[key] != "" && c.builtin[key] != ""
	},
	// Envoy does not merge a path that has only slashes.
	func(c comparison, _ string) bool { return c.settings.GetNormalizeSlashes() && onlySlashes(c.target) },
	// Envoy's regular expressions never match invalid UTF-8, and it keeps IPv4-mapped addresses in that form.
	func(c comparison, _ string) bool { return c.sends("\xff")+c.sends("::ffff:") > 0 },
	// Envoy takes the scheme of a redirect from :scheme or an absolute target, and accepts any x-forwarded-proto.
	func(c comparison, key string) bool {
		return key == "header location" && c.envoy["backend"] == "" && (c.target[0] != '/' || c.sends("X-Forwarded-Proto") > 0 && c.protocol == "HTTP/2" ||
			c.sends("X-Forwarded-Proto") > 1 || c.sends("Proto: ftp")+c.sends("Proto: HTTPS") > 0)
	},
	// Envoy's redirect_https leaves ..%2F to the next request.
	func(c comparison, key string) bool {
		return key == "header location" && c.settings.GetRedirectHttps() && c.settings.GetKeepSlashes() && oddSlashes.MatchString(c.target)
	},

	// Envoy keeps an empty port in a redirect, and a substitution with a query drops an empty one even if it does not match.
	func(c comparison, key string) bool {
		return key == "header location" && strings.HasSuffix(c.host, ":") || c.envoy[key]+"?" == c.builtin[key] ||
			key == "backend" && c.envoy["backend target"]+"?" == c.builtin["backend target"]
	},
	// Envoy's ${cookie.NAME} does not separate the lines of a repeated Cookie.
	func(c comparison, key string) bool {
		return key == "header location" && c.protocol != "HTTP/2" && c.sends("Cookie") > 1 && strings.Contains(c.envoy[key], "new.example/r")
	},
	// The built-in proxy sends no request trailers to gRPC over HTTP/2, which has none.
	func(c comparison, key string) bool {
		return key == "backend trailer x-sum" && c.builtin["backend"] == "http2" && c.sends("application/grpc") > 0
	},
	// The built-in proxy discards the trailers of a body to which a transform gives a length.
	func(c comparison, key string) bool {
		return (key == "backend header trailer" || key == "backend trailer x-sum") && c.builtin[key] == "" && c.envoy["backend header content-length"] != ""
	},
	// Over HTTP/2 too, the built-in proxy states the length of an empty POST, PUT or PATCH.
	func(c comparison, key string) bool {
		return c.builtin["backend"] == "http2" && key == "backend header content-length" && c.builtin[key] == "0"
	},
	// Envoy keeps a connection of HTTP/1.0 in fewer cases. For HEAD, it announces chunks and omits grpc-message.
	func(c comparison, key string) bool {
		return c.protocol == "HTTP/1.0" && key == "header connection" || c.method == "HEAD" && (key == "header trailer" || key == "header grpc-message")
	},
	// For the peer 127.0.0.1, Envoy appends another address of its machine.
	func(c comparison, key string) bool {
		hops, local := strings.CutSuffix(c.builtin[key], "127.0.0.1")
		return key == "backend header x-forwarded-for" && local && hops == strings.TrimRight(c.envoy[key], "0123456789.")
	},
	// Envoy joins the lines of well-known headers.
	func(c comparison, key string) bool {
		return c.envoy[key] != "" && c.envoy[key] == strings.ReplaceAll(c.builtin[key], valueSeparator, ",")
	},
	// Envoy removes a Referer with a fragment, and interim responses.
	func(c comparison, key string) bool {
		return c.envoy[key] == "" && (key == "interim" || key == "backend header referer" && strings.Contains(c.builtin[key], "#"))
	},
	// The built-in proxy removes every x-envoy- header of a client and what a backend names in Connection, and adds no timing.
	func(c comparison, key string) bool {
		return c.builtin[key] == "" && slices.Contains([]string{"backend header x-envoy-other", "header x-hop", "header x-envoy-upstream-service-time"}, key)
	},
	// Envoy's original path shows the intermediate steps of keep_slashes and drop_query.
	func(c comparison, key string) bool {
		return key == "backend header x-envoy-original-path" && (c.settings.GetKeepSlashes() || strings.HasPrefix(c.builtin[key], c.envoy[key]+"?"))
	},
	// Envoy omits the length and the type of its own empty responses, and sends the body of an answer with status 204.
	func(c comparison, key string) bool {
		empty := c.envoy["backend"] == "" && c.envoy[key] == "" && c.builtin["header content-length"] == "0"
		return (empty || c.envoy.replied("204")) && slices.Contains([]string{"header content-length", "header content-type", "body"}, key)
	},
}

// sends counts the headers of the request that contain a text.
func (q rawRequest) sends(text string) int { return strings.Count(fieldBlock(q.headers), text) }

// replied reports whether the proxy responded itself, with one of some statuses.
func (o observation) replied(statuses ...string) bool {
	return o["backend"] == "" && (slices.Contains(statuses, o["status"]) || slices.Contains(statuses, "grpc "+o["header grpc-status"]))
}

func (o observation) rejected() bool { return o.replied("400", "grpc 13", hungUp) }

var besidesSegments = regexp.MustCompile(`^http://[^/]*|;[^/?]*|\?.*`)

// onlySlashes reports whether several slashes are all that remains of a path after its dot segments.
func onlySlashes(target string) bool {
	target = strings.NewReplacer("%2F", "/", "%2f", "/", "%5C", "/", `\`, "/").Replace(target)
	path := routing.Normalized(besidesSegments.ReplaceAllString(target, ""))
	return len(path) > 1 && strings.Trim(path, "/") == ""
}
