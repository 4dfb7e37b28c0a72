package setup

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
)

type rig struct {
	job
	t *testing.T
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, job: job{
		cluster: fake.NewFakeClient(), out: io.Discard, now: time.Now(), lifetime: year,
		namespace: "mesh", release: "sc", region: "dc1", caSecret: "ca", keySecret: "key", identitySecret: "identity",
	}}
	r.check(r.parse([]string{"tls=sc.mesh.svc,127.0.0.1", "admin=ops"}))
	return r
}

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "mesh", Name: name} }

func (r *rig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) secrets() map[string]files {
	var list corev1.SecretList
	r.check(r.cluster.List(r.t.Context(), &list))
	all := map[string]files{}
	for _, s := range list.Items {
		all[s.Name] = s.Data
	}
	return all
}

// expect runs the job, and checks its error and the sorted names of the Secrets that it wrote.
func (r *rig) expect(problem string, written ...string) {
	r.t.Helper()
	before := r.secrets()
	if err := r.run(r.t.Context()); (err == nil) != (problem == "") || err != nil && !strings.Contains(err.Error(), problem) {
		r.t.Fatalf("error %v, want %q", err, problem)
	}
	var got []string
	for name, data := range r.secrets() {
		if !reflect.DeepEqual(before[name], data) {
			got = append(got, name)
		}
	}
	if slices.Sort(got); !slices.Equal(got, written) {
		r.t.Fatalf("wrote %q, want %q", got, written)
	}
}

func (r *rig) install() *rig {
	r.t.Helper()
	r.expect("", "admin", "ca", "identity", "key", "tls")
	return r
}

func (r *rig) remove(name string) {
	r.check(r.cluster.Delete(r.t.Context(), &corev1.Secret{ObjectMeta: named(name)}))
}

func (r *rig) replace(name string, data files) {
	r.remove(name)
	r.check(r.cluster.Create(r.t.Context(), &corev1.Secret{ObjectMeta: named(name), Data: data}))
}

func (r *rig) claim(name string) {
	r.check(r.cluster.Create(r.t.Context(), &corev1.PersistentVolumeClaim{ObjectMeta: named(name)}))
}

func (r *rig) verify(server, caller files, name string) error {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(caller[trustFile])
	leaf, err := parsePair(server)
	r.check(err)
	_, err = leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: name, CurrentTime: r.now})
	return err
}

func TestRenewal(t *testing.T) {
	r := newRig(t).install()
	caller := r.secrets()["admin"]
	r.claim("data-sc-0")
	r.region = "renamed"
	r.expect("")
	r.renew, r.now = true, r.now.Add(year/3)
	r.expect("")
	for _, later := range []time.Duration{year / 3, 2 * year} { // due, and expired
		r.now = r.now.Add(later)
		r.expect("", "admin", "tls")
		r.check(r.verify(r.secrets()["tls"], caller, "127.0.0.1"))
	}
	r.certificates[0].names = append(r.certificates[0].names, "lb.example.org")
	r.expect("", "tls")
	r.check(r.verify(r.secrets()["tls"], caller, "lb.example.org"))
	r.lifetime = year / 12
	r.expect("", "admin", "tls")
	r.remove("key")
	r.now = r.now.Add(year)
	r.expect("Secret key is missing", "admin", "tls")
}

func TestExpiringCAFailsRenewalButNotUpgrade(t *testing.T) {
	r := newRig(t).install()
	r.renew, r.now = true, r.now.Add(10*year-notice/2)
	r.expect("Secret ca expires", "admin", "tls")
	r.expect("Secret identity expires")
	var log bytes.Buffer
	r.renew, r.out = false, &log
	if r.expect(""); !strings.Contains(log.String(), "warning: the CA") {
		t.Errorf("no warning in %q", &log)
	}
}

func TestKeysAreNeverReplaced(t *testing.T) {
	for _, name := range []string{"ca", "key", "identity"} {
		r := newRig(t)
		r.claim("data-sc-east-0") // another release
		r.install().replace(name, files{"other": []byte("x")})
		r.expect("Secret " + name + " has no valid")
		r.claim("data-sc-2")
		r.remove(name)
		r.expect("existing volume data-sc-2")
	}
}

func TestRefusals(t *testing.T) {
	for problem, change := range map[string]func(*rig){
		"the certificate in Secret tls": func(r *rig) { r.remove("key") },
		"volume data-sc-replica-0":      func(r *rig) { r.remove("key"); r.claim("data-sc-replica-0") },
		"of region dc1, not of eu":      func(r *rig) { r.region = "eu" },
		"lose their generated key":      func(r *rig) { r.keySecret, r.droppedKey = "", "key" },
		"would not match the backup":    func(r *rig) { r.remove("key"); r.restore = true },
		"not created by the chart":      func(r *rig) { r.replace("tls", nil) },
		"Secret admin is missing":       func(r *rig) { r.remove("admin"); r.renew = true },
	} {
		r := newRig(t).install()
		change(r)
		r.expect(problem)
	}
}

func TestInterruptedRunContinues(t *testing.T) {
	r, broken := newRig(t), "tls"
	r.cluster = interceptor.NewClient(fake.NewFakeClient(), interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, _ ...client.CreateOption) error {
			if o.GetName() == broken {
				return errors.New("timeout")
			}
			return c.Create(ctx, o)
		},
	})
	r.expect("timeout", "admin", "ca", "identity", "key")
	broken = ""
	r.expect("", "tls")
}

func TestCARotation(t *testing.T) {
	r := newRig(t).install()
	first := r.secrets()
	next, err := r.newCA()
	r.check(err)
	withBoth := func(ca files) files {
		return files{"tls.crt": ca["tls.crt"], "tls.key": ca["tls.key"], trustFile: slices.Concat(first["ca"]["tls.crt"], next["tls.crt"])}
	}
	steps := []files{withBoth(first["ca"]), withBoth(next), next}
	for i, step := range steps {
		for _, premature := range steps[i+1:] {
			r.replace("ca", premature)
			r.expect("would reject each other")
		}
		before := r.secrets()["tls"]
		r.replace("ca", step)
		r.expect("", "admin", "tls")
		after := r.secrets()["tls"]
		r.check(errors.Join(r.verify(before, after, "sc.mesh.svc"), r.verify(after, before, "sc.mesh.svc")))
	}
	if r.verify(first["tls"], r.secrets()["tls"], "sc.mesh.svc") == nil {
		t.Error("the old CA is still trusted")
	}
}
