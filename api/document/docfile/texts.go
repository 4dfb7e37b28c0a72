package docfile

import (
	"slices"

	"supercluster/api/document"
	"supercluster/internal/base/fault"
)

// Text is the content of a file.
type Text struct {
	Path string `json:"path"`
	Data []byte `json:"data"`
}

// ReadFile returns the content of a file. It decides what - means, and how large a file can be.
type ReadFile func(path string) ([]byte, error)

// Remark receives a line for the user, such as a warning. Its arguments are those of fmt.Sprintf.
type Remark func(format string, args ...any)

// Discard is the Remark that shows nothing.
func Discard(string, ...any) {}

// ReadTexts reads files and directories.
func ReadTexts(paths []string, readFile ReadFile) (texts []Text, err error) {
	files, err := namedFiles(paths)
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		data, err := readFile(file)
		if err != nil {
			return nil, err
		}
		texts = append(texts, Text{file, data})
	}
	return texts, nil
}

// namedFiles is Files for the values of --file.
func namedFiles(files []string) ([]string, error) {
	if len(files) == 0 {
		return nil, fault.Field("--file", "is required").WithHint("use -f FILE, or -f - for standard input")
	}
	if slices.Contains(files, "") {
		return nil, fault.Field("--file", "is empty").WithHint("use -f FILE, or -f - for standard input")
	}
	return Files(files)
}

// Parse returns the documents of all files. With prune, each file must have one: an empty file is
// often the output of a generator that failed.
func Parse(texts []Text, prune bool, remark Remark) (docs []document.Document, err error) {
	for _, text := range texts {
		file := text.Path
		more, err := document.Parse(file, text.Data)
		if err != nil {
			return nil, err
		}
		if len(more) == 0 && len(texts) > 1 && !prune {
			remark("warning: %s contains no documents", file)
		}
		before := len(docs)
		for _, d := range more {
			docs = append(docs, d.Expand(func(line int, reason string) { remark("%s:%d: %s", file, line, reason) })...)
		}
		if prune && len(docs) == before {
			return nil, fault.New(fault.Invalid, "%s contains no documents, and --prune rejects empty input", file).
				WithHint("remove the file if it is meant to be empty; use `supercluster delete` for the last members of a set")
		}
	}
	return docs, nil
}
