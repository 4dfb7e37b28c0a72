package servers

import (
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"go.uber.org/goleak"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apps "k8s.io/client-go/kubernetes/typed/apps/v1"
	core "k8s.io/client-go/kubernetes/typed/core/v1"
	rbac "k8s.io/client-go/kubernetes/typed/rbac/v1"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// world is the release sc, with fakes for the Kubernetes API and the servers.
type world struct {
	t        *testing.T
	set      appsv1.StatefulSet
	role     rbacv1.Role
	record   corev1.ConfigMap
	claims   corev1.PersistentVolumeClaimList
	pods     map[string]*corev1.Pod
	writeErr error
	ready    []string
	commands []string
}

type (
	fakeSets struct {
		apps.StatefulSetInterface
		*world
	}
	fakePods struct {
		core.PodInterface
		*world
	}
	fakeClaims struct {
		core.PersistentVolumeClaimInterface
		*world
	}
	fakeConfigMaps struct {
		core.ConfigMapInterface
		*world
	}
	fakeNamespaces struct{ core.NamespaceInterface }
	fakeRoles      struct {
		rbac.RoleInterface
		*world
	}
)

var errMissing = apierrors.NewNotFound(corev1.Resource("objects"), "")

func (f fakeSets) Get(_ context.Context, name string, _ metav1.GetOptions) (*appsv1.StatefulSet, error) {
	if name != "sc" {
		return nil, errMissing
	}
	return &f.set, nil
}

func (f fakePods) Get(_ context.Context, name string, _ metav1.GetOptions) (*corev1.Pod, error) {
	if f.pods[name] == nil {
		return nil, errMissing
	}
	return f.pods[name], nil
}

func (f fakePods) Delete(_ context.Context, name string, _ metav1.DeleteOptions) error {
	delete(f.pods, name)
	return nil
}

func (f fakeClaims) List(context.Context, metav1.ListOptions) (*corev1.PersistentVolumeClaimList, error) {
	return &f.claims, nil
}

func (f fakeRoles) Get(context.Context, string, metav1.GetOptions) (*rbacv1.Role, error) {
	return &f.role, nil
}

func (f fakeConfigMaps) Get(context.Context, string, metav1.GetOptions) (*corev1.ConfigMap, error) {
	return f.record.DeepCopy(), nil
}

func (f fakeConfigMaps) Update(_ context.Context, c *corev1.ConfigMap, _ metav1.UpdateOptions) (*corev1.ConfigMap, error) {
	if f.writeErr == nil {
		f.record = *c
	}
	return c, f.writeErr
}

func (fakeNamespaces) Get(context.Context, string, metav1.GetOptions) (*corev1.Namespace, error) {
	return &corev1.Namespace{}, nil
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, pods: map[string]*corev1.Pod{}}
	w.set.Spec.Replicas, w.set.CreationTimestamp = new(int32(3)), metav1.Unix(100, 0)
	for _, name := range podNames("sc", 5) {
		w.pods[name] = &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}}
	}
	return w
}

// pod returns a supervisor with an empty volume.
func (w *world) pod(name string) *supervisor {
	dir := w.t.TempDir()
	return &supervisor{
		settings: &settings{release: "sc", pod: name, template: "region: dc1", file: filepath.Join(dir, "server.yaml")},
		volume:   volume(filepath.Join(dir, "data")), log: slog.New(slog.DiscardHandler),
		api: &cluster{fakeSets{world: w}, fakePods{world: w}, fakeClaims{world: w}, fakeConfigMaps{world: w}, fakeRoles{world: w}, fakeNamespaces{}},
		probe: func(_ context.Context, pod string) health {
			if slices.Contains(w.ready, pod) {
				return ready
			}
			return unready
		},
		cli: func(_ context.Context, _ string, _ io.Writer, args ...string) error {
			w.commands = append(w.commands, strings.Join(args[:3], " "))
			return nil
		},
	}
}

const (
	three = `{"started": true, "members": {"sc-0": 1, "sc-1": 2, "sc-2": 3}}`
	five  = `{"started": true, "members": {"sc-0": 1, "sc-1": 2, "sc-2": 3, "sc-3": 4, "sc-4": 5}}`
)

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) fill(s *supervisor, identity string) *supervisor {
	w.check(os.MkdirAll(string(s.volume), 0o700))
	w.check(os.WriteFile(filepath.Join(string(s.volume), "identity.json"), []byte(identity), 0o600))
	return s
}

// expect checks whether a pod waits, starts its server, or creates a region.
func (w *world) expect(s *supervisor, want string) {
	w.t.Helper()
	got := "starts"
	flags, err := s.prepare(w.t.Context())
	if err != nil {
		got = "waits"
	} else if slices.Contains(flags, "--bootstrap") {
		got = "creates"
	}
	if got != want {
		w.t.Fatalf("%s %s (%v), want that it %s", s.pod, got, err, want)
	}
}

func TestPrepare_OneVolumeCreatesTheRegionOnce(t *testing.T) {
	w := newWorld(t)
	w.expect(w.pod("sc-replica-0"), "waits")
	first := w.pod("sc-1")
	w.expect(first, "waits") // alone
	recent := w.pod("sc-0")
	recent.started = time.Now().Add(time.Hour)
	w.expect(recent, "waits") // for the third pod
	w.writeErr = apierrors.NewConflict(corev1.Resource("configmaps"), "", nil)
	w.expect(first, "waits")
	w.expect(w.fill(w.pod("sc-2"), three), "starts")
	w.writeErr = nil
	w.expect(first, "creates")
	w.expect(first, "creates") // after a crash
	w.expect(w.pod("sc-0"), "waits")
	w.expect(w.pod("sc-1"), "waits")
	w.expect(w.fill(first, three), "starts")
	w.check(os.RemoveAll(string(first.volume)))
	w.expect(first, "waits")
}

func TestPrepare_WithoutARecord(t *testing.T) {
	for identity, want := range map[string]string{"": "creates", three: "starts"} {
		w := newWorld(t)
		for _, name := range []string{"data-sc-2", "data-sc-other-0", "audit-sc-1"} {
			w.claims.Items = append(w.claims.Items, corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: name}})
		}
		empty, kept := w.pod("sc-0"), w.pod("sc-2")
		if identity != "" {
			w.fill(kept, identity)
		}
		w.expect(empty, "waits")
		w.expect(w.pod("sc-1"), "waits")
		w.expect(kept, want)
		w.expect(empty, "waits")
	}
	upgraded := newWorld(t)
	upgraded.set.Generation, upgraded.role.CreationTimestamp = 2, metav1.Unix(200, 0)
	for _, name := range podNames("sc", 3) {
		upgraded.expect(upgraded.pod(name), "waits")
	}
}

func TestRecover_OneSurvivorRebuilds(t *testing.T) {
	w := newWorld(t)
	chosen, other := w.fill(w.pod("sc-3"), five), w.fill(w.pod("sc-4"), five)
	if w.pod("sc-0").requestRecovery(t.Context(), false) == nil {
		t.Fatal("an empty pod was chosen")
	}
	w.expect(chosen, "starts")
	for _, lost := range podNames("sc", 3) {
		if chosen.requestRecovery(t.Context(), false) == nil {
			t.Fatalf("accepted while %s may complete a majority", lost)
		}
		w.expect(w.pod(lost), "waits")
	}
	w.check(chosen.requestRecovery(t.Context(), false))
	if other.requestRecovery(t.Context(), false) == nil {
		t.Fatal("two pods were chosen")
	}
	w.expect(other, "waits")
	if id, err := other.volume.identity(); id == nil {
		t.Fatalf("a survivor lost its data before the region was back: %v", err)
	}
	w.expect(chosen, "starts")
	w.expect(chosen, "starts") // the restore left no data, as if it was interrupted
	w.check(other.requestRecovery(t.Context(), true))
	w.expect(chosen, "waits")
	if want := []string{"backup create --level", "backup restore --config", "backup restore --config"}; !slices.Equal(w.commands, want) {
		t.Errorf("got %q, want %q", w.commands, want)
	}
}

func TestMayStop(t *testing.T) {
	const all = "sc-0 sc-1 sc-2 sc-3 sc-4"
	for _, tt := range []struct {
		name, identity                       string
		size                                 int32
		ready, deleted, wantStop, wantRemove string
	}{
		{"healthy", three, 3, all, "sc-2", "sc-2", ""},
		{"one is down", three, 3, "sc-1 sc-2", "sc-2", "", ""},
		{"all of three", three, 3, all, "sc-0 sc-1 sc-2", "sc-0", ""},
		{"all of five", five, 5, all, all, "sc-0 sc-1", ""},
		{"shutdown", three, 0, all, "sc-0 sc-1 sc-2", "sc-0 sc-1 sc-2", ""},
		{"shrink during a rollout", five, 3, all, "sc-2 sc-3 sc-4", "", "sc-3 sc-4"},
	} {
		w := newWorld(t)
		w.set.Spec.Replicas, w.ready = &tt.size, strings.Fields(tt.ready)
		deadline := metav1.NewTime(time.Now().Add(24 * time.Hour))
		for name := range strings.FieldsSeq(tt.deleted) {
			w.pods[name].DeletionTimestamp = &deadline
		}
		stops := slices.DeleteFunc(strings.Fields(tt.deleted), func(name string) bool { return w.fill(w.pod(name), tt.identity).mayStop(t.Context()) != nil })
		removed := strings.ReplaceAll(strings.Join(w.commands, " "), "members remove ", "")
		if strings.Join(stops, " ") != tt.wantStop || removed != tt.wantRemove {
			t.Errorf("%s: %q stop, and %q are removed", tt.name, stops, removed)
		}
	}
}

func TestRepairRollout(t *testing.T) {
	w := newWorld(t)
	w.set.Status = appsv1.StatefulSetStatus{Replicas: 3, UpdatedReplicas: 1, UpdateRevision: "new"}
	w.pods["sc-2"].Labels = map[string]string{appsv1.StatefulSetRevisionLabel: "new"}
	w.pods["sc-1"].Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "server", Started: new(true)}}
	if w.pod("sc-1").repairRollout(t.Context(), false); w.pods["sc-0"] == nil {
		t.Fatal("an outdated pod spread a revision that may be broken")
	}
	w.pods["sc-0"].Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "server", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}
	if w.pod("sc-2").repairRollout(t.Context(), false); w.pods["sc-0"] == nil {
		t.Fatal("an unready pod replaced one that is starting")
	}
	w.ready = []string{"sc-2"}
	if w.pod("sc-2").repairRollout(t.Context(), false); w.pods["sc-0"] != nil || len(w.pods) != 4 {
		t.Errorf("want only sc-0 deleted, got %d pods", len(w.pods))
	}
}

func TestMayStop_WithoutTheAPI(t *testing.T) {
	for _, tt := range []struct {
		failure error
		ready   int
		stops   bool
	}{{apierrors.NewUnauthorized(""), 2, true}, {io.EOF, 2, false}, {io.EOF, 3, true}} {
		w := newWorld(t)
		w.ready = podNames("sc", tt.ready)
		s := w.fill(w.pod("sc-0"), three)
		for attempt := range apiAttempts + 1 {
			if err := s.mayStopWithoutAPI(t.Context(), tt.failure); (err == nil) != (tt.stops && attempt == apiAttempts) {
				t.Errorf("%+v, attempt %d: %v", tt, attempt, err)
			}
		}
	}
}

func TestMayHaveData_NewClaims(t *testing.T) {
	claim, set := &corev1.PersistentVolumeClaim{Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "v1"}}, &appsv1.StatefulSet{}
	if !mayHaveData(claim, set) {
		t.Error("a claim that names its volume counts as empty")
	}
	if claim.Annotations = map[string]string{"pv.kubernetes.io/bound-by-controller": "yes"}; mayHaveData(claim, set) {
		t.Error("an ordinary claim counts as inherited")
	}
}

func TestPrepare_DataAtTheRoot(t *testing.T) {
	defer func(old string) { mountPoint = old }(mountPoint)
	mountPoint = t.TempDir()
	w := newWorld(t)
	s := w.pod("sc-0")
	s.volume, s.config.DataDir = volume(mountPoint), mountPoint
	startsIn := func(dir string) {
		t.Helper()
		w.expect(s, "starts")
		if text, err := os.ReadFile(s.file); !strings.Contains(string(text), "data-dir: "+dir+"\n") {
			t.Fatalf("want the data in %s, got %s (%v)", dir, text, err)
		}
	}
	w.check(os.Mkdir(filepath.Join(mountPoint, "raft"), 0o700))
	w.fill(s, three)
	startsIn(mountPoint)
	w.check(s.requestRecovery(t.Context(), true))
	startsIn(filepath.Join(mountPoint, "data"))
	for _, kept := range []string{"data.scbackup", "data.previous/raft", "data.previous/identity.json"} {
		_, err := os.Stat(filepath.Join(mountPoint, kept))
		w.check(err)
	}
}

func TestSetAside_DeletesOnlyTheDataOfARemovedMember(t *testing.T) {
	for _, tt := range []struct {
		identity, file string
		stays          bool
	}{
		{`{"removed":true}`, "raft/log", false},
		{`{"started":true}`, "raft/log", true},
		{`{"removed":true}`, "group/id/replica-1/" + keptFile, true},
	} {
		w, v := newWorld(t), volume(filepath.Join(t.TempDir(), "data"))
		w.check(os.Mkdir(v.base(), 0o700))
		w.check(os.CopyFS(v.previous(), fstest.MapFS{identityFile: {Data: []byte(tt.identity)}, tt.file: {}}))
		w.check(v.setAside())
		if left, _ := filepath.Glob(v.previous() + "-*/" + tt.file); (len(left) == 1) != tt.stays {
			t.Errorf("%+v: found %v", tt, left)
		}
	}
}

func TestMayStop_OccasionalDenials(t *testing.T) {
	w := newWorld(t)
	s := w.fill(w.pod("sc-0"), three)
	for _, failure := range slices.Repeat([]error{apierrors.NewUnauthorized(""), io.EOF}, 2*apiAttempts) {
		if s.mayStopWithoutAPI(t.Context(), failure) == nil {
			t.Fatal("a voter that the majority needs has stopped")
		}
	}
}
