package conversion

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

const (
	// MaxDocuments is the number of documents that one `apply` accepts.
	MaxDocuments = 20_000
	// A file ends after this many documents or bytes, well below the limits of `apply`.
	maxFileDocuments = 5000
	maxFileSize      = 4 << 20
	// maxSources bounds the source lines in the comment of a document.
	maxSources = 24
	// maxCommentText bounds the length of a directive in a comment or a report, in characters.
	maxCommentText = 100
)

// File is an output file.
type File struct {
	Name string
	Data []byte
	// Private is set if the file contains credentials.
	Private bool

	documents int
}

// Files returns the documents as YAML files. Documents without a tenant or namespace get those of the scope.
func (r *Result) Files(scope document.Scope) ([]*File, error) {
	if len(r.Documents) > MaxDocuments {
		return nil, fault.New(fault.TooLarge, "the import results in %d documents, the limit is %d", len(r.Documents), MaxDocuments).
			WithHint("import parts of the configuration into separate namespaces")
	}
	var files []*File
	current, parts := map[string]*File{}, map[string]int{}
	documents := r.Documents
	if r.Builtin { // in a region, others may rely on the names of the services
		documents = shortened(documents, r.kept)
	}
	short := ""
	for _, d := range documents {
		m := proto.Clone(d.Message)
		scope.Fill(m)
		text, err := document.DescribeCompactly(kindOf(m), m)
		if err != nil {
			return nil, err
		}
		group := groupOf(m)
		// The settings for a `to` follow their route, because neither may be applied without the other.
		service, _ := m.(*pb.Service)
		accompanies := service != nil && service.GetName() == short
		if accompanies {
			group = "routes"
		} else if registry.IsShortRoute(m) {
			short = nameOf(d)
		}
		f := current[group]
		if f == nil || !accompanies && (f.documents >= maxFileDocuments || len(f.Data) > maxFileSize) {
			f = &File{Name: group + ".yaml", Private: r.HasSecrets || group == "credentials"}
			if parts[group]++; parts[group] > 1 {
				f.Name = fmt.Sprintf("%s-%d.yaml", group, parts[group])
			}
			current[group], files = f, append(files, f)
		} else {
			f.Data = append(f.Data, "---\n"...)
		}
		f.documents++
		f.Data = append(append(f.Data, d.comment()...), text...)
	}
	slices.SortFunc(files, func(a, b *File) int { return cmp.Compare(a.Name, b.Name) })
	return files, nil
}

func kindOf(m proto.Message) string {
	if _, ok := m.(*pb.TLSCertificate); ok {
		return "certificate"
	}
	return strings.ToLower(string(m.ProtoReflect().Descriptor().Name()))
}

// groupOf returns the name of a document's file. A policy is in the file of its target.
func groupOf(m proto.Message) string {
	target := pb.TargetKind_TARGET_KIND_GATEWAY
	switch m := m.(type) {
	case *pb.Consumer, *pb.TLSCertificate:
		return "credentials"
	case *pb.Route:
		target = pb.TargetKind_TARGET_KIND_ROUTE
	case *pb.Service, *pb.Instance, *pb.Discovery:
		target = pb.TargetKind_TARGET_KIND_SERVICE
	case interface{ GetTarget() *pb.Target }:
		target = m.GetTarget().GetKind()
	}
	switch target {
	case pb.TargetKind_TARGET_KIND_ROUTE:
		return "routes"
	case pb.TargetKind_TARGET_KIND_SERVICE:
		return "services"
	default:
		return "gateway"
	}
}

// comment returns the YAML comment that names the source lines of a document.
func (d *Document) comment() string {
	var b strings.Builder
	line := func(text string) { b.WriteString("# " + commentText(text) + "\n") }
	if d.Comment != "" {
		line(d.Comment)
	}
	seen := map[*Directive]bool{nil: true}
	for _, from := range d.From {
		if seen[from] {
			continue
		}
		if seen[from] = true; len(seen)-1 <= maxSources {
			line(from.String() + ": " + shorten(from.Text))
		}
	}
	if more := len(seen) - 1 - maxSources; more > 0 {
		line(fmt.Sprintf("and %d more lines", more))
	}
	return b.String()
}

// commentText escapes the characters that would end a YAML comment or that YAML does not allow.
func commentText(text string) string {
	return strings.NewReplacer("\u2028", `\u2028`, "\u2029", `\u2029`, "\ufffe", `\ufffe`, "\uffff", `\uffff`, "\ufeff", `\ufeff`).Replace(fault.Visible(text))
}

// shorten returns the start of a directive on one line.
func shorten(text string) string {
	const maxBytes = 4 * maxCommentText
	short := []rune(strings.Join(strings.Fields(text[:min(len(text), maxBytes)]), " "))
	if len(short) > maxCommentText || len(text) > maxBytes {
		return string(short[:min(len(short), maxCommentText)]) + "..."
	}
	return string(short)
}

// CheckDirectory returns an error unless the directory is empty or does not exist.
func CheckDirectory(directory string) error {
	entries, err := os.ReadDir(directory)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fault.Wrap(fault.Invalid, err, "cannot use %s as the output directory", directory)
	case len(entries) > 0:
		return fault.New(fault.Invalid, "the output directory %s is not empty: it contains %s", directory, entries[0].Name()).
			WithHint("specify a new or empty directory")
	}
	return nil
}

// Write creates the files in a directory, which it creates if necessary. It replaces no file. If it
// fails, it removes the files that it has created, since a part of them could lack an access policy.
func Write(directory string, files []*File) error {
	if err := os.MkdirAll(directory, 0o777); err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot create the output directory %s", directory)
	}
	for i, f := range files {
		if err := f.create(filepath.Join(directory, f.Name)); err != nil {
			for _, written := range files[:i] {
				err = errors.Join(err, os.Remove(filepath.Join(directory, written.Name)))
			}
			return fault.Wrap(fault.Invalid, err, "cannot write to %s", directory)
		}
	}
	return nil
}

func (f *File) create(path string) error {
	mode := fs.FileMode(0o666)
	if f.Private {
		mode = 0o600
	}
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = out.Write(f.Data)
	if err = errors.Join(err, out.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}
