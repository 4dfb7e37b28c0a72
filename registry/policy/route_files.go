package policy

import (
	"maps"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

const (
	maxFilePath     = 1024
	maxFileName     = 255
	maxIndexFiles   = 8
	maxContentTypes = 256
	maxSuffixes     = 4
)

// normalFiles validates the static files of a route, and how they combine with its other fields.
func normalFiles(out *pb.Route) (err error) {
	const field = "route.files"
	f := out.GetFiles()
	if f == nil {
		return nil
	}
	if err := checkFilesDestination(out); err != nil {
		return err
	}
	if f.Root, err = absolutePath(field+".root", f.GetRoot()); err != nil {
		return err
	}
	for _, other := range []named{{"strip_prefix", f.GetStripPrefix() != ""}, {"index", len(f.GetIndex()) > 0}, {"fallback", f.GetFallback() != ""}, {"suffixes", len(f.GetSuffixes()) > 0}} {
		if err := oneOf(field, named{"file", f.GetFile() != ""}, other); err != nil {
			return err
		}
	}
	if f.File, err = fileInRoot(field+".file", f.GetFile()); err != nil {
		return err
	}
	if f.Fallback, err = fileInRoot(field+".fallback", f.GetFallback()); err != nil {
		return err
	}
	if p := f.GetStripPrefix(); p != "" {
		if err := CheckPrefix(field+".strip_prefix", p); err != nil {
			return err
		}
		if decoded, err := url.PathUnescape(p); err != nil || valid.Line(field, decoded, valid.MaxPath) != nil {
			return fault.Field(field+".strip_prefix", "%s contains an invalid escape", valid.Quote(p)).WithHint("encode names as UTF-8, and a literal percent sign as %%25")
		}
	}
	if err := checkIndex(field+".index", f.GetIndex()); err != nil {
		return err
	}
	if err := CheckSuffixes(field+".suffixes", f.GetSuffixes()); err != nil {
		return err
	}
	return normalContentTypes(field, f)
}

// checkFilesDestination rejects the fields that would have no effect on a route with files.
func checkFilesDestination(out *pb.Route) error {
	for _, other := range []named{{"backends", len(out.GetBackends()) > 0}, {"redirect", out.GetRedirect() != nil}, {"answer", out.GetAnswer() != nil}} {
		if err := oneOf("route", other, named{"files", true}); err != nil {
			return err
		}
	}
	if out.GetService() != "" {
		if out.GetFiles().GetFallback() != "" {
			return fault.Field("route.files.fallback", "cannot be combined with service, which receives the requests for missing files").WithHint("specify only one of them")
		}
		return nil
	}
	for _, other := range []named{{"rewrite", out.GetRewrite() != nil}, {"mirror", out.GetMirror() != nil}, {"mirrors", len(out.GetMirrors()) > 0}} {
		if other.there {
			return fault.Field("route."+other.name, "is only valid for routes that forward requests to a service").
				WithHint("remove it; to map paths to files, use files.strip_prefix or files.file")
		}
	}
	return nil
}

// checkFilePath rejects what cannot be part of the path of a file that a proxy serves.
func checkFilePath(field, s string) error {
	if err := valid.Line(field, s, maxFilePath); err != nil {
		return err
	}
	if slices.Contains(strings.Split(s, "/"), "..") {
		return fault.Field(field, "%s contains `..`", valid.Quote(s)).WithHint("specify the path without it")
	}
	if strings.Contains(s, "?") {
		return fault.Field(field, "%s contains `?`", valid.Quote(s)).WithHint("specify a file, without a query")
	}
	return nil
}

// absolutePath returns the canonical form of a path on a proxy's machine.
func absolutePath(field, s string) (string, error) {
	if !path.IsAbs(s) {
		return "", fault.Field(field, "%s is not an absolute path", valid.Quote(s)).WithHint("specify a path on the proxy's machine that starts with `/`")
	}
	return path.Clean(s), checkFilePath(field, s)
}

// fileInRoot returns the canonical form of an optional file name within the root, which starts with a slash.
func fileInRoot(field, s string) (string, error) {
	if s == "" {
		return "", nil
	}
	name := path.Clean("/" + s)
	if name == "/" || strings.HasSuffix(s, "/") {
		return "", fault.Field(field, "%s is a directory", valid.Quote(s)).WithHint("specify a file, such as /index.html")
	}
	return name, checkFilePath(field, s)
}

func checkIndex(field string, names []string) error {
	if len(names) > maxIndexFiles {
		return fault.Field(field, "lists %d names, the limit is %d", len(names), maxIndexFiles)
	}
	for i, name := range names {
		if name == "" || name == "." || len(name) > maxFileName || strings.Contains(name, "/") {
			return fault.Field(valid.Indexed(field, i), "%s is not a file name", valid.Quote(name)).WithHint("specify a name without a directory, such as index.html")
		}
		if err := checkFilePath(valid.Indexed(field, i), name); err != nil {
			return err
		}
	}
	return nil
}

var (
	fileSuffix   = regexp.MustCompile(`^(?:\.[\w-]+)+$`)
	scriptSuffix = regexp.MustCompile(`(?i)\.(?:php\d?|phtml|phar|py|pl|cgi|fcgi|lua|rb|jsp|aspx?|shtml)(?:\.|$)`)
)

// CheckSuffixes validates the suffixes that a route appends to the path of a missing file.
func CheckSuffixes(field string, suffixes []string) error {
	if len(suffixes) > maxSuffixes {
		return fault.Field(field, "lists %d suffixes, the limit is %d", len(suffixes), maxSuffixes)
	}
	for i, s := range suffixes {
		if len(s) > 16 || !fileSuffix.MatchString(s) {
			return fault.Field(valid.Indexed(field, i), "%s is not a file extension of at most 16 characters", valid.Quote(s)).
				WithHint("start with a dot and use no slash, as in .html")
		}
		if scriptSuffix.MatchString(s) {
			return fault.Field(valid.Indexed(field, i), "%s would publish the source of scripts", valid.Quote(s)).WithHint("route these requests to a service that runs them")
		}
	}
	return nil
}

// normalContentTypes converts extensions to lower case, without a leading dot.
func normalContentTypes(field string, f *pb.Files) error {
	if n := len(f.GetContentTypes()); n > maxContentTypes {
		return fault.Field(field+".content_types", "lists %d extensions, the limit is %d", n, maxContentTypes)
	}
	types := map[string]string{}
	for _, written := range slices.Sorted(maps.Keys(f.GetContentTypes())) {
		extension := strings.ToLower(strings.TrimPrefix(written, "."))
		if _, twice := types[extension]; twice {
			return fault.Field(field+".content_types", "lists the extension %s twice", valid.Quote(extension))
		}
		if len(extension) > maxFileName || !httpguts.ValidHeaderFieldName(extension) || strings.ContainsAny(extension, ".*") {
			return fault.Field(field+".content_types", "%s is not a file extension", valid.Quote(written)).WithHint("specify what follows the last dot, such as wasm")
		}
		types[extension] = f.GetContentTypes()[written]
		if err := checkContentType(field+".content_types", types[extension]); err != nil {
			return err
		}
	}
	if len(types) > 0 {
		f.ContentTypes = types
	}
	if f.GetDefaultContentType() == "" {
		return nil
	}
	return checkContentType(field+".default_content_type", f.GetDefaultContentType())
}

func checkContentType(field, t string) error {
	if len(t) > 255 || !httpguts.ValidHeaderFieldValue(t) || !strings.Contains(t, "/") {
		return fault.Field(field, "%s is not a valid content type", valid.Quote(t)).WithHint("for example, application/json")
	}
	return nil
}
