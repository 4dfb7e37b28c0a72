package kubernetes

import (
	"os"
	"path/filepath"
	"strings"
)

// page has the `sh` blocks of a page of the documentation that the test has not taken yet, by heading.
type page struct {
	rig    *rig
	path   string
	blocks map[string][]string
}

// page reads a page. Each pair of replacements is a text in the page and its substitute, such as the name of an image.
func (r *rig) page(path string, replacements ...string) *page {
	r.Helper()
	text, err := os.ReadFile(filepath.Join(root, path))
	r.Must(err)
	p := &page{rig: r, path: path, blocks: map[string][]string{}}
	var heading, indent, language, block string
	open := false
	for line := range strings.Lines(strings.NewReplacer(replacements...).Replace(string(text))) {
		before, after, fence := strings.Cut(line, "```")
		switch {
		case fence && !open:
			open, indent, block = true, before, ""
			language, _, _ = strings.Cut(strings.TrimSpace(after), " ")
		case fence:
			if open = false; language == "sh" {
				p.blocks[heading] = append(p.blocks[heading], block)
			}
		case open:
			block += strings.TrimPrefix(line, indent)
		case strings.HasPrefix(line, "#"):
			heading = strings.Trim(line, "# \n")
		}
	}
	return p
}

// next takes the next block under a heading, for rig.sh or release.script.
func (p *page) next(heading string) string {
	p.rig.Helper()
	blocks := p.blocks[heading]
	if len(blocks) == 0 {
		p.rig.Fatalf("%s has no further commands under %q", p.path, heading)
	}
	p.blocks[heading] = blocks[1:]
	return blocks[0]
}

// done fails the test if it has not taken every block.
func (p *page) done() {
	p.rig.Helper()
	for heading, blocks := range p.blocks {
		if len(blocks) > 0 {
			p.rig.Errorf("%s: no test runs these commands under %q:\n%s", p.path, heading, blocks[0])
		}
	}
}
