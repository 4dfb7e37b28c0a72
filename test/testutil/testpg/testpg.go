// Package testpg runs a real PostgreSQL server for tests. The methods of Server are safe for
// concurrent use.
package testpg

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
)

// Superuser is the role that Query uses.
const Superuser = "postgres"

// Nobody is the user and group of the server if the test runs as root, which PostgreSQL refuses.
const Nobody = 65534

// Server is a server on a loopback port. It offers TLS, and logs every statement.
type Server struct {
	Address string
	// CA is the certificate, in PEM format, that verifies the server.
	CA string

	t   testing.TB
	dir string
}

// Programs returns the directory with initdb and postgres. It skips the test if there is none, or
// fails it if SUPERCLUSTER_REQUIRE_CLIENTS is set.
func Programs(t testing.TB) string {
	t.Helper()
	candidates, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // Debian does not put it on PATH
	if path, err := exec.LookPath("initdb"); err == nil {
		candidates = append([]string{path}, candidates...)
	}
	for _, path := range candidates {
		if path, err := filepath.EvalSymlinks(path); err == nil {
			if _, err := exec.LookPath(filepath.Join(filepath.Dir(path), "postgres")); err == nil {
				return filepath.Dir(path)
			}
		}
	}
	need.Missing(t, "PostgreSQL is not installed: run `tools/install.sh --all`")
	return ""
}

// Start runs a server until the test ends. Every role but the superuser needs a password.
func Start(t testing.TB) *Server {
	t.Helper()
	bin := Programs(t)
	dir, err := os.MkdirTemp("", "supercluster-pg-") // other users cannot enter t.TempDir
	s := &Server{t: t, dir: dir}
	s.check(err)
	t.Cleanup(func() { s.check(os.RemoveAll(dir)) })
	ca := testca.New()
	s.CA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Certificate.Certificate[0]}))
	testca.Write(filepath.Join(dir, "server"), ca.Issue(testca.Names("127.0.0.1")))
	hba := "host all " + Superuser + " 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n"
	s.check(os.WriteFile(filepath.Join(dir, "hba"), []byte(hba), 0o600))
	log, err := os.Create(filepath.Join(dir, "log"))
	s.check(err)
	defer log.Close()
	attributes := s.unprivileged()
	command := func(program string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(bin, program), append(args, "-D", filepath.Join(dir, "data"))...)
		cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = dir, []string{"LC_ALL=C", "TZ=UTC"}, log, log, attributes
		return cmd
	}
	if err := command("initdb", "--no-sync", "--encoding=UTF8", "--username="+Superuser).Run(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, s.Log())
	}
	ports, err := procs.FreePorts(1)
	s.check(err)
	s.Address = fmt.Sprint("127.0.0.1:", ports[0])
	server := command("postgres", "-h", "127.0.0.1", "-p", fmt.Sprint(ports[0]), "-k", "", "-F", "--shared_buffers=16MB", "--log_statement=all",
		"--hba_file="+dir+"/hba", "--ssl=on", "--ssl_cert_file="+dir+"/server.pem", "--ssl_key_file="+dir+"/server.key")
	s.check(server.Start())
	t.Cleanup(func() {
		_ = server.Process.Signal(syscall.SIGQUIT) // it may have ended
		_ = server.Wait()
	})
	s.await()
	return s
}

// unprivileged returns the attributes of the server's processes, and gives them its directory.
func (s *Server) unprivileged() *syscall.SysProcAttr {
	attributes := &syscall.SysProcAttr{Pdeathsig: syscall.SIGQUIT}
	if os.Geteuid() == 0 {
		attributes.Credential = &syscall.Credential{Uid: Nobody, Gid: Nobody}
		s.check(filepath.WalkDir(s.dir, func(path string, _ fs.DirEntry, _ error) error { return os.Chown(path, Nobody, Nobody) }))
	}
	return attributes
}

func (s *Server) await() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	if err := procs.WaitUntil(ctx, "PostgreSQL", func(ctx context.Context) bool {
		conn, err := s.Connect(ctx, Superuser, "")
		return err == nil && conn.Close(ctx) == nil
	}); err != nil {
		s.t.Fatalf("%v\n%s", err, s.Log())
	}
}

func (s *Server) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// AddRule appends a line to pg_hba.conf, and asks the server to reload it.
func (s *Server) AddRule(ctx context.Context, line string) error {
	file, err := os.OpenFile(filepath.Join(s.dir, "hba"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, line)
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	_, err = s.Query(ctx, "SELECT pg_reload_conf()")
	return err
}

// Connect logs in to the database postgres.
func (s *Server) Connect(ctx context.Context, user, password string) (*pgconn.PgConn, error) {
	u := url.URL{Scheme: "postgres", User: url.UserPassword(user, password), Host: s.Address, Path: "postgres", RawQuery: "sslmode=disable"}
	return pgconn.Connect(ctx, u.String())
}

// Query runs statements as the superuser, and returns the first column of all rows.
func (s *Server) Query(ctx context.Context, sql string) ([]string, error) {
	conn, err := s.Connect(ctx, Superuser, "")
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	return Column(ctx, conn, sql)
}

// Column runs statements, and returns the first column of all rows.
func Column(ctx context.Context, conn *pgconn.PgConn, sql string) (column []string, err error) {
	results, err := conn.Exec(ctx, sql).ReadAll()
	for _, result := range results {
		for _, row := range result.Rows {
			column = append(column, string(row[0]))
		}
	}
	return column, err
}

// Log returns what the server has logged.
func (s *Server) Log() string {
	data, err := os.ReadFile(filepath.Join(s.dir, "log"))
	if err != nil {
		s.t.Error(err)
	}
	return string(data)
}
