package servers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"
	applymeta "k8s.io/client-go/applyconfigurations/meta/v1"
)

const (
	recordKey = "region.json"
	// lateTime is how long the creation of a region waits for the remaining voters. Even a new claim can get a
	// retained volume with data.
	lateTime = 30 * time.Second
)

var errExists = errors.New("this volume is empty, and the region already exists but has no leader; if most volumes are lost, see " + guide)

// record is what an installation remembers outside its volumes, in the ConfigMap RELEASE-region.
type record struct {
	// Founder is the ticket of the only volume that may create the region.
	Founder string `json:"founder,omitempty"`
	// Created is set once any volume has had data.
	Created bool `json:"created,omitempty"`
	// Empty lists the pods that found their volumes empty, and have not had data since.
	Empty []string `json:"empty,omitempty"`
	// Abandoned maps each history that lost its majority to the pod that rebuilds the region.
	Abandoned map[string]string `json:"abandoned,omitempty"`
	// Rebuilder is the pod that was chosen last.
	Rebuilder string `json:"rebuilder,omitempty"`
}

// editRecord applies a change, and returns the result. It fails if another pod writes the record meanwhile.
func (s *supervisor) editRecord(ctx context.Context, change func(*record)) (*record, error) {
	object, err := s.api.configMaps.Get(ctx, s.release+"-region", metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		object, err = s.createRecord(ctx)
	}
	if err != nil {
		return nil, err
	}
	r, before := &record{Abandoned: map[string]string{}}, object.Data[recordKey]
	if err := json.Unmarshal([]byte(before), r); before != "" && err != nil {
		return nil, fmt.Errorf("the ConfigMap %s is malformed: %w", object.Name, err)
	}
	change(r)
	after, err := json.Marshal(r)
	if err == nil && string(after) != before {
		object.Data = map[string]string{recordKey: string(after)}
		_, err = s.api.configMaps.Update(ctx, object, metav1.UpdateOptions{})
	}
	return r, err
}

// createRecord creates the ConfigMap without data. It is not in the chart, so that no deployment tool resets it, and it
// belongs to the Role, so that it ends with the installation. Unlike Create, Apply can be authorized for a single name.
func (s *supervisor) createRecord(ctx context.Context) (*corev1.ConfigMap, error) {
	role, err := s.api.roles.Get(ctx, s.release+"-servers", metav1.GetOptions{})
	if err != nil {
		return nil, err
	}
	owner := applymeta.OwnerReference().WithAPIVersion("rbac.authorization.k8s.io/v1").WithKind("Role").WithName(role.Name).WithUID(role.UID)
	object := applycore.ConfigMap(s.release+"-region", s.namespace).WithOwnerReferences(owner)
	return s.api.configMaps.Apply(ctx, object, metav1.ApplyOptions{FieldManager: "supercluster-servers"})
}

// becomeFounder returns nil if this pod, whose volume is empty, is the one that creates the region.
func (s *supervisor) becomeFounder(ctx context.Context) error {
	ticket, err := s.volume.ticket()
	if err != nil {
		return err
	}
	set, err := s.api.sets.Get(ctx, s.release, metav1.GetOptions{})
	if err != nil {
		return err
	}
	upgraded, kept, err := s.inherited(ctx, set)
	if err != nil {
		return err
	}
	r, err := s.editRecord(ctx, func(r *record) {
		if !slices.Contains(r.Empty, s.pod) {
			r.Empty = append(r.Empty, s.pod)
		}
		if r.Created = r.Created || upgraded; r.Created || r.Founder != "" {
			return
		}
		empty := func(pod string) bool { return slices.Contains(r.Empty, pod) }
		voters := max(int(*set.Spec.Replicas), minVoters)
		late := len(slices.DeleteFunc(podNames(s.release, voters), empty))
		// The volume with a backup may be available to one pod only.
		enough := late == 0 || time.Since(s.started) > lateTime && (2*late < voters || len(s.restore) > 0)
		if kept = slices.DeleteFunc(kept, empty); enough && len(kept) == 0 && !s.isReplica() {
			r.Founder = ticket
		}
	})
	switch {
	case err != nil:
		return err
	case r.Created:
		return errExists
	case r.Founder == ticket:
		return nil
	case r.Founder != "":
		return errors.New("another pod is creating the region; if its volume is lost, uninstall the release and install it again")
	case len(kept) > 0:
		return fmt.Errorf("the volumes of %s were not created by this installation and may hold a region: start those pods, or delete their claims", strings.Join(kept, ", "))
	}
	return fmt.Errorf("a new region requires a majority of its pods, and only %v have started", r.Empty)
}

// inherited looks for a region that is older than the record. It reports whether the release was upgraded from a chart
// that kept no record, and lists the pods whose claims may have brought data.
func (s *supervisor) inherited(ctx context.Context, set *appsv1.StatefulSet) (upgraded bool, kept []string, err error) {
	role, err := s.api.roles.Get(ctx, s.release+"-servers", metav1.GetOptions{})
	if err != nil {
		return false, nil, err
	}
	claims, err := s.api.claims.List(ctx, metav1.ListOptions{})
	if err != nil {
		return false, nil, err
	}
	for _, claim := range claims.Items {
		pod, isData := strings.CutPrefix(claim.Name, "data-")
		if of, _ := s.place(pod); isData && of != "" && mayHaveData(&claim, set) {
			kept = append(kept, pod)
		}
	}
	return set.Generation > 1 && set.CreationTimestamp.Before(&role.CreationTimestamp), kept, nil
}

// mayHaveData reports whether a claim chooses its contents, or is bound and older than the StatefulSet.
func mayHaveData(claim *corev1.PersistentVolumeClaim, set *appsv1.StatefulSet) bool {
	named := claim.Spec.VolumeName != "" && claim.Annotations["pv.kubernetes.io/bound-by-controller"] == ""
	return named || claim.Spec.DataSourceRef != nil || claim.Spec.Selector != nil ||
		claim.Status.Phase != corev1.ClaimPending && claim.CreationTimestamp.Before(&set.CreationTimestamp)
}
