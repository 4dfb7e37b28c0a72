package registry

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/format"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
)

// This file keeps the exported names that are defined in the subpackages available under their
// original import path. New code should import the subpackages.

// Constants of package valid.
const (
	MaxLabel      = valid.MaxLabel
	MaxInstanceID = valid.MaxInstanceID
	MaxConfigName = valid.MaxConfigName
	MaxTag        = valid.MaxTag
)

// Label calls [valid.Label].
func Label(field, s string) error { return valid.Label(field, s) }

// ExpressionSize calls [valid.RegexpSize].
func ExpressionSize(s string) int { return valid.RegexpSize(s) }

// Constants of package format.
const (
	MaxSchema = format.MaxSchema
)

// Digest calls [format.Digest].
func Digest(f pb.Format, value []byte) (string, error) { return format.Digest(f, value) }

// FormatName calls [format.Name].
func FormatName(f pb.Format) string { return format.Name(f) }

// Breaks calls [format.Validate].
func Breaks(s *pb.Schema, f pb.Format, value []byte) error { return format.Validate(s, f, value) }

// Constants of package policy.
const (
	AuthService       = policy.AuthService
	AuthCheckMetadata = policy.AuthCheckMetadata
	AuthTokenMetadata = policy.AuthTokenMetadata
	HeaderConsumer    = policy.HeaderConsumer
	HeaderPlan        = policy.HeaderPlan
	HeaderSubject     = policy.HeaderSubject
	HeaderClaims      = policy.HeaderClaims
	DefaultLogout     = policy.DefaultLogout
	DefaultKeepKeys   = policy.DefaultKeepKeys
	DefaultClockSkew  = policy.DefaultClockSkew
	OneTenantHint     = policy.OneTenantHint
	KeyTenant         = policy.KeyTenant
	KeyRoute          = policy.KeyRoute
	KeyClient         = policy.KeyClient
	KeyHeader         = policy.KeyHeader
	KeyConsumer       = policy.KeyConsumer
	KeyClaim          = policy.KeyClaim
	RateStep          = policy.RateStep
	LogRequestHeader  = policy.LogRequestHeader
	LogResponseHeader = policy.LogResponseHeader
	LogJSON           = policy.LogJSON
	LogCombined       = policy.LogCombined
	SystemCA          = policy.SystemCA
	FirstSetting      = policy.FirstSetting
)

// LogPart is an alias of [policy.LogPart].
type LogPart = policy.LogPart

// RolloutPlan is an alias of [policy.RolloutPlan].
type RolloutPlan = policy.RolloutPlan

// LogFields is a copy of [policy.LogFields].
var LogFields = policy.LogFields

// IdentityHeaders calls [policy.IdentityHeaders].
func IdentityHeaders() []string { return policy.IdentityHeaders() }

// ScopeClaims calls [policy.ScopeClaims].
func ScopeClaims() []string { return policy.ScopeClaims() }

// TakesConsumers calls [policy.TakesConsumers].
func TakesConsumers(m *pb.Access) bool { return policy.TakesConsumers(m) }

// TakesClaims calls [policy.TakesClaims].
func TakesClaims(m *pb.Access) bool { return policy.TakesClaims(m) }

// NeedsAuthService calls [policy.NeedsAuthService].
func NeedsAuthService(m *pb.Access) bool { return policy.NeedsAuthService(m) }

// ProxyVerifies calls [policy.ProxyVerifies].
func ProxyVerifies(j *pb.Jwt) bool { return policy.ProxyVerifies(j) }

// SkippedKeys calls [policy.SkippedKeys].
func SkippedKeys(text string) []string { return policy.SkippedKeys(text) }

// IsHTTPS calls [policy.IsHTTPS].
func IsHTTPS(text string) bool { return policy.IsHTTPS(text) }

// ParseLogLine calls [policy.ParseLogLine].
func ParseLogLine(field, layout string) ([]LogPart, error) { return policy.ParseLogLine(field, layout) }

// CheckPrefix calls [policy.CheckPrefix].
func CheckPrefix(field, s string) error { return policy.CheckPrefix(field, s) }

// EndsOpen calls [policy.EndsOpen].
func EndsOpen(prefix string) bool { return policy.EndsOpen(prefix) }

// WeightOf calls [policy.WeightOf].
func WeightOf(b *pb.Backend) uint32 { return policy.WeightOf(b) }

// TLSText calls [policy.TLSText].
func TLSText(t *pb.BackendTLS) string { return policy.TLSText(t) }

// FieldPath calls [policy.FieldPath].
func FieldPath(path string) (names []string, ok bool) { return policy.FieldPath(path) }

// PlanOf calls [policy.PlanOf].
func PlanOf(r *pb.Rollout) RolloutPlan { return policy.PlanOf(r) }

// IsCertificateName calls [policy.IsCertificateName].
func IsCertificateName(certificate string) bool { return policy.IsCertificateName(certificate) }
