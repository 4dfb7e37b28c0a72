package config

import (
	"fmt"
	"math/big"
	"net/url"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Audit configures the audit log. Sizes are in bytes.
type Audit struct {
	Enabled, Reads            bool
	Dir                       string
	FileSize, MaxSize, Buffer int64
	FileAge, Retention        time.Duration
	ExportFile, ExportOTLP    string
}

func defaultAudit() Audit {
	return Audit{Enabled: true, FileSize: 64 << 20, MaxSize: 1 << 30, Buffer: 4 << 20, FileAge: 24 * time.Hour, Retention: 90 * 24 * time.Hour}
}

// AuditDir returns the directory of the audit log.
func (s *Server) AuditDir() string {
	if s.Audit.Dir != "" {
		return s.Audit.Dir
	}
	return filepath.Join(s.DataDir, "audit")
}

func auditFields() []Field {
	return []Field{
		boolean("audit.enabled", "audit-enabled", "Record writes, administrative calls, logins and denials in the audit log.", func(s *Server) *bool { return &s.Audit.Enabled }),
		boolean("audit.reads", "audit-reads", "Also record reads that are allowed.", func(s *Server) *bool { return &s.Audit.Reads }),
		file("audit.dir", "audit-dir", "Directory for this node's audit log; if empty, the audit subdirectory of data-dir.", func(s *Server) *string { return &s.Audit.Dir }),
		size("audit.file-size", "audit-file-size", "Size at which an audit file is rotated.", func(s *Server) *int64 { return &s.Audit.FileSize }),
		duration("audit.file-age", "audit-file-age", "Age at which an audit file is rotated.", func(s *Server) *time.Duration { return &s.Audit.FileAge }),
		size("audit.max-size", "audit-max-size", "Total size of the audit files above which the oldest are deleted.", func(s *Server) *int64 { return &s.Audit.MaxSize }),
		duration("audit.retention", "audit-retention", "How long audit entries are kept, unless audit.max-size is reached first.", func(s *Server) *time.Duration { return &s.Audit.Retention }),
		size("audit.buffer", "audit-buffer", "Size of the audit entries that can wait in memory for a full or failed disk before writes are rejected.", func(s *Server) *int64 { return &s.Audit.Buffer }),
		file("audit.export-file", "audit-export-file", "File that receives a copy of every audit entry, for a log shipper.", func(s *Server) *string { return &s.Audit.ExportFile }),
		text("audit.export-otlp", "audit-export-otlp", "URL of an OTLP/gRPC collector (http:// or https://) that receives every audit entry as a log record.", func(s *Server) *string { return &s.Audit.ExportOTLP }),
	}
}

var sizeUnits = []struct {
	name  string
	bytes int64
}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}, {"", 1}}

func sizeText(n int64) string {
	for _, u := range sizeUnits {
		if n != 0 && n%u.bytes == 0 {
			return strconv.FormatInt(n/u.bytes, 10) + u.name
		}
	}
	return "0"
}

var (
	sizePattern = regexp.MustCompile(`^([0-9]{1,20}(?:\.[0-9]{1,20})?) *([kmgt]i?)?b?$`)
	// unitBytes holds the bytes of each unit, by its name in lower case and without the final b.
	unitBytes = map[string]int64{"": 1, "k": 1e3, "m": 1e6, "g": 1e9, "t": 1e12, "ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30, "ti": 1 << 40}
	// daysPattern bounds the number of days, which prevents an overflow of the product.
	daysPattern = regexp.MustCompile(`^([0-9]{1,5})d([0-9].*)?$`)
)

// parseDuration also accepts a duration that starts with days, such as 90d or 1d12h.
func parseDuration(text string) (time.Duration, error) {
	m := daysPattern.FindStringSubmatch(text)
	if m == nil {
		return time.ParseDuration(text)
	}
	days, _ := strconv.Atoi(m[1]) // at most five digits
	return time.ParseDuration(strconv.Itoa(24*days) + "h" + m[2])
}

func parseSize(text string) (int64, error) {
	if m := sizePattern.FindStringSubmatch(strings.ToLower(strings.TrimSpace(text))); m != nil {
		n, _ := new(big.Rat).SetString(m[1]) // the pattern matches only decimal numbers
		if n.Mul(n, big.NewRat(unitBytes[m[2]], 1)); n.Cmp(big.NewRat(1<<60, 1)) <= 0 {
			return new(big.Int).Quo(n.Num(), n.Denom()).Int64(), nil
		}
	}
	return 0, fmt.Errorf("%q is not a size such as 512KiB, 64MiB or 2GiB", text)
}

func size(key, flag, doc string, at func(*Server) *int64) Field {
	return Field{
		Key: key, Flag: flag, Doc: doc, kind: kindText,
		set: func(s *Server, values []string) error {
			v, err := one(values)
			if err == nil {
				*at(s), err = parseSize(v)
			}
			return err
		},
		get: func(s *Server) []string { return []string{sizeText(*at(s))} },
	}
}

// maxAuditFiles bounds the number of files, which every query lists.
const maxAuditFiles = 1 << 20

func (c *checker) audit() {
	a := &c.server.Audit
	switch {
	case a.FileSize < 1000:
		c.problem("audit.file-size", "%s is less than 1kB", sizeText(a.FileSize))
	case a.MaxSize < 2*a.FileSize:
		c.problem("audit.max-size", "%s is less than twice audit.file-size (%s): lower audit.file-size too", sizeText(a.MaxSize), sizeText(a.FileSize))
	case a.MaxSize/a.FileSize > maxAuditFiles:
		c.problem("audit.file-size", "%s is too small for an audit.max-size of %s", sizeText(a.FileSize), sizeText(a.MaxSize))
	}
	if a.Buffer < 1000 || a.Buffer > 1<<30 {
		c.problem("audit.buffer", "%s is not between 1kB and 1GiB", sizeText(a.Buffer))
	}
	if a.FileAge < time.Second {
		c.problem("audit.file-age", "%v is less than 1s", a.FileAge)
	}
	if a.Retention < time.Second {
		c.problem("audit.retention", "%v is less than 1s", a.Retention)
	}
	if u, err := url.Parse(a.ExportOTLP); a.ExportOTLP != "" && (err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" ||
		u.User != nil || u.RawQuery != "" || strings.Trim(u.Path, "/") != "") {
		c.problem("audit.export-otlp", "must be a URL such as http://127.0.0.1:4317, without credentials or a path")
	}
	if a.ExportFile != "" && filepath.Dir(a.ExportFile) == filepath.Clean(c.server.AuditDir()) {
		c.problem("audit.export-file", "must be outside the audit directory")
	}
	if !a.Enabled && (a.Reads || a.ExportFile != "" || a.ExportOTLP != "") {
		c.problem("audit.enabled", "must be true if audit.reads, audit.export-file or audit.export-otlp is set")
	}
}
