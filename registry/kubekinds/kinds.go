// Package kubekinds derives the Kubernetes custom resources from the table of kinds. The generator of their
// definitions and the controller share it. It has no state.
package kubekinds

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"supercluster/region/record"
	"supercluster/registry"
)

// The API of the custom resources.
const (
	Group   = "supercluster.io"
	Version = "v1alpha1"
)

// A certificate or a consumer names a Secret in place of each private field.
const (
	SecretField = "secret_name"
	// ACMESecretType keeps a certificate from using a Secret that was not meant for it.
	ACMESecretType = "supercluster.io/acme"
	ACMESecretKey  = "secret"
	// ConsumerSecretType does the same for a consumer, whose hashes the readers of the registry can see.
	ConsumerSecretType = "supercluster.io/consumer"
	PasswordEntry      = "password"
)

// Kind is a kind of custom resource.
type Kind struct {
	Record record.Kind
	// Name is the kind in manifests, such as AccessPolicy, and Plural its name in URLs.
	Name, Plural string
	// Named is true if the name of a record can be invalid in Kubernetes, so that `spec.name` can replace it.
	Named bool
}

// All returns the kinds: every policy that has a target, and those listed here.
func All() []Kind {
	all := []Kind{
		{record.KindIntention, "Intention", "intentions", false},
		{record.KindCertificate, "TLSCertificate", "tlscertificates", false}, // cert-manager has Certificate
		{record.KindFlag, "Flag", "flags", true},
		{record.KindConfig, "ConfigEntry", "configentries", true},
		{record.KindConsumer, "Consumer", "consumers", false},
		{record.KindBinding, "WorkloadBinding", "workloadbindings", false}, // Kubernetes has Binding
	}
	for _, k := range registry.TrafficKinds() {
		title := strings.NewReplacer("Waf", "WAF", "Policy", "").Replace(string(message(k).Name()))
		all = append(all, Kind{k, title + "Policy", strings.ToLower(title) + "policies", false})
	}
	return all
}

func message(k record.Kind) protoreflect.MessageDescriptor {
	return registry.KindOf(k).Document.New().ProtoReflect().Descriptor()
}

// Definition returns the name of the CustomResourceDefinition.
func (k Kind) Definition() string { return k.Plural + "." + Group }

// JudgesRequests reports whether the resources have the condition Enforced.
func (k Kind) JudgesRequests() bool {
	return k.Record == record.KindAccess || k.Record == record.KindLimit || k.Record == record.KindWAF
}

// Excludes reports whether `spec` lacks a top-level field of the document.
func (k Kind) Excludes(field string) bool {
	excluded := []string{"kind", "tenant", "namespace", "meta", string(registry.SourceField(message(k.Record)))}
	excluded = append(excluded, k.SecretFields()...)
	if k.Record == record.KindBinding {
		excluded = append(excluded, "namespaces", "regions")
	}
	if k.Record == record.KindAccess { // the controller sets them
		excluded = append(excluded, "at_destination", "consumer_namespace")
	}
	return slices.Contains(excluded, field) || field == "name" && !k.Named
}

// SecretFields returns the top-level fields of the document that come from a Secret.
func (k Kind) SecretFields() []string {
	if k.Record == record.KindCertificate {
		return []string{"chain", "key"}
	}
	if k.Record == record.KindConsumer {
		return []string{"password_hash"}
	}
	return nil
}

// UsesSecrets reports whether a resource of the kind can name a Secret.
func (k Kind) UsesSecrets() bool { return len(k.SecretFields()) > 0 }

// ACMESecrets returns the paths of the messages in a certificate that have a field `secret`.
func ACMESecrets() []string {
	return []string{"acme.external_account", "acme.dns.rfc2136", "acme.dns.webhook"}
}

// Target is a kind of Kubernetes object that a policy can target.
type Target struct {
	Group, Kind string
	// Record is the kind of target that it becomes in the registry.
	Record string
}

// Targets returns the kinds of Kubernetes objects that a policy can target.
func Targets() []Target {
	const gatewayAPI = "gateway.networking.k8s.io"
	return []Target{
		{"", "Service", "service"},
		{gatewayAPI, "Gateway", "gateway"},
		{gatewayAPI, "HTTPRoute", "route"},
		{gatewayAPI, "GRPCRoute", "route"},
		{"networking.k8s.io", "Ingress", "route"},
	}
}
