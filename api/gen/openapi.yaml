# Generated with protoc-gen-openapi
# https://github.com/google/gnostic/tree/master/cmd/protoc-gen-openapi

openapi: 3.0.3
info:
    title: SuperCluster
    version: v1
paths:
    /api/v1/access-check:
        post:
            tags:
                - RBACService
            description: CheckAccess reports whether a request would be allowed. It changes nothing.
            operationId: RBACService_CheckAccess
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/CheckAccessRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/CheckAccessResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/access-checks:
        post:
            tags:
                - RBACService
            description: BatchCheckAccess reports for each of several requests whether the caller may make it.
            operationId: RBACService_BatchCheckAccess
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/BatchCheckAccessRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/BatchCheckAccessResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/access-objects:
        get:
            tags:
                - RBACService
            description: ListAccessObjects lists the mounts, login methods, roles and policies of the Vault and Consul APIs.
            operationId: RBACService_ListAccessObjects
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  description: 'Default: all namespaces.'
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: |-
                    The maximum number of items to return.
                     Default: 500.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: search
                  in: query
                  description: Returns only objects whose name contains this text.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListAccessObjectsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/apply-set:
        get:
            tags:
                - ApplySetService
            description: GetApplySet verifies that a run is the latest one, and optionally returns the state of a member.
            operationId: ApplySetService_GetApplySet
            parameters:
                - name: set.tenant
                  in: query
                  description: |-
                    The tenant of the set, which must exist.
                     Default: `default`.
                  schema:
                    type: string
                - name: set.namespace
                  in: query
                  description: |-
                    The namespace of the set, which need not exist.
                     Default: `default`.
                  schema:
                    type: string
                - name: set.name
                  in: query
                  description: |-
                    The name of the set.
                     Limit: a DNS label of at most 63 characters.
                  schema:
                    type: string
                - name: run
                  in: query
                  description: If set, the call fails unless this is the latest run.
                  schema:
                    type: string
                - name: member.kind
                  in: query
                  schema:
                    type: string
                - name: member.tenant
                  in: query
                  schema:
                    type: string
                - name: member.namespace
                  in: query
                  schema:
                    type: string
                - name: member.name
                  in: query
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetApplySetResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/apply-set-members:
        get:
            tags:
                - ApplySetService
            description: ListApplySet lists the members of a set. It fails unless the caller may read or write all of them.
            operationId: ApplySetService_ListApplySet
            parameters:
                - name: set.tenant
                  in: query
                  description: |-
                    The tenant of the set, which must exist.
                     Default: `default`.
                  schema:
                    type: string
                - name: set.namespace
                  in: query
                  description: |-
                    The namespace of the set, which need not exist.
                     Default: `default`.
                  schema:
                    type: string
                - name: set.name
                  in: query
                  description: |-
                    The name of the set.
                     Limit: a DNS label of at most 63 characters.
                  schema:
                    type: string
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListApplySetResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/apply-set-start:
        post:
            tags:
                - ApplySetService
            description: StartApplySet begins a run, and creates the set if necessary. Calls of earlier runs then fail.
            operationId: ApplySetService_StartApplySet
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/StartApplySetRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/StartApplySetResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/apply-set-update:
        post:
            tags:
                - ApplySetService
            description: UpdateApplySet adds or removes members. The caller must be allowed to write and delete them.
            operationId: ApplySetService_UpdateApplySet
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/UpdateApplySetRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/UpdateApplySetResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/audit:
        get:
            tags:
                - AuditService
            description: |-
                ListAuditEntries merges the entries of all nodes in time order. A page can be empty although
                 more pages follow.
            operationId: AuditService_ListAuditEntries
            parameters:
                - name: tenant
                  in: query
                  description: |-
                    Returns only the entries of this tenant. If it is empty, a caller with a region-wide permission
                     gets all entries, and any other caller gets those of `fallback_tenant`.
                  schema:
                    type: string
                - name: fallback_tenant
                  in: query
                  description: 'Default: the tenant of the caller''s token, or `default`.'
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: actor
                  in: query
                  description: The name of a caller, with or without its tenant, or the accessor of a token.
                  schema:
                    type: string
                - name: verb
                  in: query
                  schema:
                    type: string
                - name: kind
                  in: query
                  schema:
                    type: string
                - name: name
                  in: query
                  description: The name of a resource, or a prefix followed by `*`.
                  schema:
                    type: string
                - name: method
                  in: query
                  description: The name of a method, with or without its service.
                  schema:
                    type: string
                - name: request_id
                  in: query
                  schema:
                    type: string
                - name: denied
                  in: query
                  description: Returns only denials and failed authentications.
                  schema:
                    type: boolean
                - name: since
                  in: query
                  description: Returns only entries at or after this time.
                  schema:
                    type: string
                    format: date-time
                - name: until
                  in: query
                  description: Returns only entries at or before this time.
                  schema:
                    type: string
                    format: date-time
                - name: node
                  in: query
                  description: Returns only the entries of this node.
                  schema:
                    type: string
                - name: newest_first
                  in: query
                  schema:
                    type: boolean
                - name: page_size
                  in: query
                  description: |-
                    Default: 500.
                     Limit: at most 1,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` or `follow_token` of a response. Any node of the region accepts it.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListAuditEntriesResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/audit/verify:
        get:
            tags:
                - AuditService
            description: |-
                VerifyAuditLog checks the log of each node against its hash chain and its signed head. It
                 requires a region-wide permission.
            operationId: AuditService_VerifyAuditLog
            parameters:
                - name: node
                  in: query
                  description: Verifies only this node.
                  schema:
                    type: string
                - name: since
                  in: query
                  description: Ignores problems that precede an intact entry from before this time.
                  schema:
                    type: string
                    format: date-time
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/VerifyAuditLogResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/backup-status:
        get:
            tags:
                - BackupService
            description: ListScheduleStatus returns the status of each schedule, as reported by the leader.
            operationId: BackupService_ListScheduleStatus
            parameters:
                - name: verify
                  in: query
                  description: |-
                    Makes the leader check now that each location still has the files of the newest chain. If it
                     does not, a new chain starts.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListScheduleStatusResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/bootstrap:
        get:
            tags:
                - ProxyService
            description: |-
                MakeBootstrap returns the settings for a client's bootstrap configuration, including the
                 address of every node in the region.
            operationId: ProxyService_MakeBootstrap
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/MakeBootstrapResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/changes:
        get:
            tags:
                - BrowseService
            description: |-
                WatchChanges streams the names of the records that change, in all tenants. The first message is
                 sent at once, and then one at least every 2 s and at most every 100 ms. The stream cannot be
                 resumed: read the state after the first message. Over HTTP, each line is one JSON message.
            operationId: BrowseService_WatchChanges
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/WatchChangesResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/compact:
        post:
            tags:
                - ClusterService
            description: Compact makes the history before a revision unavailable to reads and watches.
            operationId: ClusterService_Compact
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/CompactRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/CompactResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/config:
        get:
            tags:
                - ConfigService
            description: ListConfigs lists the config entries in a namespace.
            operationId: ConfigService_ListConfigs
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: prefix
                  in: query
                  schema:
                    type: string
                - name: keys_only
                  in: query
                  description: Omits the values.
                  schema:
                    type: boolean
                - name: count_only
                  in: query
                  description: Returns only the number of entries.
                  schema:
                    type: boolean
                - name: revision
                  in: query
                  description: |-
                    Reads the state as of this revision.
                     Default: the latest revision.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: |-
                    The maximum number of items to return.
                     Default: 500.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
                - name: ignore_overrides
                  in: query
                  description: Returns the stored values instead of this region's overrides.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListConfigsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/config-history/**:
        get:
            tags:
                - ConfigService
            description: ListConfigHistory lists the retained versions of an entry, newest first.
            operationId: ConfigService_ListConfigHistory
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: keys_only
                  in: query
                  description: Omits the values.
                  schema:
                    type: boolean
                - name: limit
                  in: query
                  description: |-
                    The maximum number of versions to return.
                     Default: all retained versions (up to 32).
                  schema:
                    type: integer
                    format: uint32
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: |-
                    If set, the response is one page of at most this many items and 3 MiB. If omitted, the request
                     fails when the response would exceed 3 MiB.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListConfigHistoryResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/config-rollback/**:
        post:
            tags:
                - ConfigService
            description: RollbackConfig writes the content of an earlier revision as a new version.
            operationId: ConfigService_RollbackConfig
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/RollbackConfigRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RollbackConfigResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/config/**:
        get:
            tags:
                - ConfigService
            description: GetConfig returns a config entry, optionally as of an earlier revision.
            operationId: ConfigService_GetConfig
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: revision
                  in: query
                  description: |-
                    Reads the state as of this revision.
                     Default: the latest revision.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: as_json
                  in: query
                  description: Also returns the value as JSON, in `json`. The call fails if the value has no JSON form.
                  schema:
                    type: boolean
                - name: ignore_overrides
                  in: query
                  description: Returns the stored values instead of this region's overrides.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetConfigResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        put:
            tags:
                - ConfigService
            description: PutConfig creates or replaces a config entry.
            operationId: ConfigService_PutConfig
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/PutConfigRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/PutConfigResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        delete:
            tags:
                - ConfigService
            description: DeleteConfig deletes a config entry.
            operationId: ConfigService_DeleteConfig
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: expect_revision
                  in: query
                  description: Rejects the request unless the resource is at this revision (its ETag). 0 skips the check.
                  schema:
                    type: string
                - name: options.request_id
                  in: query
                  description: |-
                    An idempotency key. Repeating a write with an ID that was already applied returns the original
                     result. A different request with that ID fails with `conflict`.
                     Limit: at most 64 bytes.
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision that the client had seen when it first sent this request ID.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: |-
                    The reason for the change, recorded for auditing.
                     Limit: at most 1,024 bytes.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DeleteConfigResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/discovery-confirm/{name}:
        post:
            tags:
                - DiscoveryProviderService
            description: ConfirmDiscoveryRemovals removes the instances that the guard of a provider is holding back.
            operationId: DiscoveryProviderService_ConfirmDiscoveryRemovals
            parameters:
                - name: name
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/ConfirmDiscoveryRemovalsRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ConfirmDiscoveryRemovalsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/discovery-status:
        get:
            tags:
                - DiscoveryProviderService
            description: ListDiscoveryStatus returns the status of the providers in a namespace, as reported by the leader.
            operationId: DiscoveryProviderService_ListDiscoveryStatus
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: name
                  in: query
                  description: Selects one provider. If it is empty, all providers in the namespace are listed.
                  schema:
                    type: string
                - name: allowed_only
                  in: query
                  description: If the caller's roles cover only some names, returns those providers instead of a denial.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListDiscoveryStatusResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/doctor:
        get:
            tags:
                - DoctorService
            description: |-
                Diagnose surveys the members of the region and returns the result of each check. It changes
                 nothing and works without a leader. A node reuses a survey for 2s.
            operationId: DoctorService_Diagnose
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DiagnoseResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/document-format:
        post:
            tags:
                - DocumentService
            description: FormatResources converts resources to YAML, as `supercluster get KIND NAME` does.
            operationId: DocumentService_FormatResources
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/FormatResourcesRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/FormatResourcesResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/document-parse:
        post:
            tags:
                - DocumentService
            description: |-
                ParseDocuments converts YAML or JSON to documents, as `supercluster apply` does. Errors in the
                 text are part of a successful response. Use CheckResources to validate the documents against
                 the stored records.
            operationId: DocumentService_ParseDocuments
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/ParseDocumentsRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ParseDocumentsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/drains:
        get:
            tags:
                - DrainService
            description: ListDrains lists the current drains, and the past ones that have a report.
            operationId: DrainService_ListDrains
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListDrainsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        post:
            tags:
                - DrainService
            description: |-
                DrainRegion starts a drain or an undrain, which the servers continue by themselves. If the same
                 one is already running, it returns that.
            operationId: DrainService_DrainRegion
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/DrainRegionRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DrainRegionResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/drains/{id}:
        get:
            tags:
                - DrainService
            description: GetDrain returns the report of a drain, for the callers in all member regions.
            operationId: DrainService_GetDrain
            parameters:
                - name: id
                  in: path
                  required: true
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetDrainResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/explain-route:
        post:
            tags:
                - RegistryService
            description: |-
                ExplainRoute reports how proxies handle a given request, including the matching route and the
                 policies that apply.
            operationId: RegistryService_ExplainRoute
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/ExplainRouteRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ExplainRouteResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/explain/{service}:
        get:
            tags:
                - RegistryService
            description: |-
                Explain returns the result of Lookup together with its derivation: the order of the regions,
                 the tiers and their traffic shares, and the records behind each used or excluded endpoint, with
                 their source and age.
            operationId: RegistryService_Explain
            parameters:
                - name: service
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: port
                  in: query
                  description: |-
                    The named port of the service.
                     Default: the default port.
                  schema:
                    type: string
                - name: tag
                  in: query
                  schema:
                    type: string
                - name: zone
                  in: query
                  description: The zone of the client, which determines the order of localities.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: region
                  in: query
                  description: |-
                    Returns only the endpoints in the region with this name, alias or ID. If omitted, the normal
                     failover order selects the endpoints.
                  schema:
                    type: string
                - name: all_regions
                  in: query
                  description: Returns the endpoints of all regions, nearest first. Cannot be combined with `region`.
                  schema:
                    type: boolean
                - name: instance
                  in: query
                  description: Returns only the endpoints of this instance. Tiers and regions are not filtered.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ExplainResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation:
        get:
            tags:
                - FederationService
            description: |-
                GetFederation returns the federation status of this region: its incarnation, fence, peers and
                 problems.
            operationId: FederationService_GetFederation
            parameters:
                - name: group
                  in: query
                  description: Returns the status of the group that this region hosts, instead of its own.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetFederationResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/adopt:
        post:
            tags:
                - AdoptionService
            description: |-
                Adopt changes the home of a placement and keeps its records. In the new home, the imported
                 copies become the region's own records; in any other region, the call follows that adoption. It
                 returns when all records have been transferred. If it times out, the adoption continues, and
                 repeating the call resumes waiting.
            operationId: AdoptionService_Adopt
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/AdoptRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/AdoptResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/adopt-region:
        post:
            tags:
                - MoveService
            description: AdoptRegion makes this region the home of all placements of a lost region.
            operationId: MoveService_AdoptRegion
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/AdoptRegionRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/AdoptRegionResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/channels:
        get:
            tags:
                - FederationService
            description: ListChannels lists the exported and imported channels with their position, lag and age.
            operationId: FederationService_ListChannels
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListChannelsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        post:
            tags:
                - FederationService
            description: PutChannel creates a channel of this region, or changes its name, selector or audience.
            operationId: FederationService_PutChannel
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/PutChannelRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/PutChannelResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/costs:
        post:
            tags:
                - FederationService
            description: |-
                SetRegionCost sets the cost of reaching another region, overriding the measured round-trip
                 time. A request without a cost removes the override.
            operationId: FederationService_SetRegionCost
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/SetRegionCostRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/SetRegionCostResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/destroy-replica:
        post:
            tags:
                - MoveService
            description: |-
                DestroyKeptReplica deletes a replica that a server has kept because the group has lost some of its writes.
                 It ends the problem `survival-lost-writes`.
            operationId: MoveService_DestroyKeptReplica
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/DestroyKeptReplicaRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DestroyKeptReplicaResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/imports:
        post:
            tags:
                - FederationService
            description: PutImport selects which of a peer's records are visible in this region.
            operationId: FederationService_PutImport
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/PutImportRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/PutImportResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/invitations:
        post:
            tags:
                - FederationService
            description: CreateInvitation creates a single-use, expiring invitation for another region.
            operationId: FederationService_CreateInvitation
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/CreateInvitationRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/CreateInvitationResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/invitations:accept:
        post:
            tags:
                - FederationService
            description: AcceptInvitation peers this region with the region that created the invitation.
            operationId: FederationService_AcceptInvitation
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/AcceptInvitationRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/AcceptInvitationResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/links:
        get:
            tags:
                - FederationService
            description: ListLinks lists the network links to peer regions.
            operationId: FederationService_ListLinks
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListLinksResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/members:invite:
        post:
            tags:
                - FederationService
            description: |-
                InviteMember creates a single-use, expiring invitation to share tenants with this region and
                 the other members. The first one for a tenant federates its namespaces with their home here.
            operationId: FederationService_InviteMember
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/InviteMemberRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/InviteMemberResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/members:join:
        post:
            tags:
                - FederationService
            description: |-
                JoinFederation peers this region with every member, links the shared tenants and copies their
                 placements. Repeating the call continues an interrupted join.
            operationId: FederationService_JoinFederation
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/JoinFederationRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/JoinFederationResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/members:remove:
        post:
            tags:
                - FederationService
            description: |-
                RemovePeerEverywhere removes a peer from this region and from its other peers, each of which
                 authorizes the caller. The response has the outcome in each region. Repeating the call continues
                 with those that still have the peer.
            operationId: FederationService_RemovePeerEverywhere
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/RemovePeerEverywhereRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RemovePeerEverywhereResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/move:
        post:
            tags:
                - MoveService
            description: MoveHome gives a placement to another region without losing a write. Any region can be called.
            operationId: MoveService_MoveHome
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/MoveHomeRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/MoveHomeResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/name:
        post:
            tags:
                - FederationService
            description: RenameRegion renames this region. The old name remains as an alias.
            operationId: FederationService_RenameRegion
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/RenameRegionRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RenameRegionResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/peers:
        get:
            tags:
                - FederationService
            description: ListPeers lists the peers of this region.
            operationId: FederationService_ListPeers
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListPeersResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/peers/{region}:
        delete:
            tags:
                - FederationService
            description: RemovePeer stops replication with a region and hides the records imported from it.
            operationId: FederationService_RemovePeer
            parameters:
                - name: region
                  in: path
                  required: true
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RemovePeerResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/placements:
        get:
            tags:
                - FederationService
            description: ListPlacements lists placements.
            operationId: FederationService_ListPlacements
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListPlacementsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        post:
            tags:
                - FederationService
            description: |-
                PutPlacement assigns a home region to the records of a namespace whose names start with a
                 prefix. An empty prefix federates the namespace.
            operationId: FederationService_PutPlacement
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/PutPlacementRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/PutPlacementResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/placements:delete:
        post:
            tags:
                - FederationService
            description: |-
                DeletePlacement deletes a placement. Its names fall back to the placement with the next shorter
                 prefix.
            operationId: FederationService_DeletePlacement
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/DeletePlacementRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DeletePlacementResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/preview:
        post:
            tags:
                - RetentionService
            description: PreviewChange counts the records that a change would hide or retain. It changes nothing.
            operationId: RetentionService_PreviewChange
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/PreviewChangeRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/PreviewChangeResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/quarantine:
        get:
            tags:
                - FederationService
            description: ListQuarantine lists the imported records that are stored but not visible, with the reason.
            operationId: FederationService_ListQuarantine
            parameters:
                - name: limit
                  in: query
                  schema:
                    type: integer
                    format: int32
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListQuarantineResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/release-namespace:
        post:
            tags:
                - MoveService
            description: |-
                ReleaseNamespace lets this region begin an empty store for a namespace whose data has left the group
                 for another region. Until then, this region rejects requests for that data.
            operationId: MoveService_ReleaseNamespace
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/ReleaseNamespaceRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ReleaseNamespaceResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/retained:
        get:
            tags:
                - RetentionService
            description: ListRetained lists the retained records of a namespace.
            operationId: RetentionService_ListRetained
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: prefix
                  in: query
                  description: Includes only names with this prefix.
                  schema:
                    type: string
                - name: region
                  in: query
                  description: Includes only the records of the region with this name or ID, which can be a removed peer.
                  schema:
                    type: string
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListRetainedResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        delete:
            tags:
                - RetentionService
            description: DiscardRetained deletes retained records in this region, which ends their protection.
            operationId: RetentionService_DiscardRetained
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: prefix
                  in: query
                  description: Includes only names with this prefix.
                  schema:
                    type: string
                - name: region
                  in: query
                  description: Includes only the records of the region with this name or ID, which can be a removed peer.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DiscardRetainedResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/retire:
        post:
            tags:
                - MoveService
            description: RetireRegion moves all homes of this region to another, and has every peer remove this region.
            operationId: MoveService_RetireRegion
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/RetireRegionRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RetireRegionResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/superseded:
        get:
            tags:
                - AdoptionService
            description: |-
                ListSuperseded lists the records that former homes set aside when they reconnected. Versions
                 that this region had already imported are omitted.
            operationId: AdoptionService_ListSuperseded
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: prefix
                  in: query
                  description: Includes only names with this prefix.
                  schema:
                    type: string
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
                - name: deletions
                  in: query
                  description: Also lists deletions. A client that sets this must look at `deleted`.
                  schema:
                    type: boolean
                - name: regional_data
                  in: query
                  description: Lists `data` instead of `records`.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListSupersededResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        delete:
            tags:
                - AdoptionService
            description: DiscardSuperseded deletes the records that this region has set aside.
            operationId: AdoptionService_DiscardSuperseded
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: prefix
                  in: query
                  description: Includes only names with this prefix.
                  schema:
                    type: string
                - name: regional_data
                  in: query
                  description: Also deletes the entries that `ListSuperseded` returns with `regional_data`.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DiscardSupersededResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/survival:
        post:
            tags:
                - MoveService
            description: |-
                SetSurvival moves a federated namespace to the group of some regions, or back to one region. Call
                 one of those regions. Once the change has begun, the group finishes it without further calls.
            operationId: MoveService_SetSurvival
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/SetSurvivalRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/SetSurvivalResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/tenant-links:
        post:
            tags:
                - FederationService
            description: |-
                LinkTenant makes the records of a tenant in another region visible under a tenant of this
                 region.
            operationId: FederationService_LinkTenant
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/LinkTenantRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/LinkTenantResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/unfence:
        post:
            tags:
                - FederationService
            description: |-
                Unfence lifts the fence of a region that detected a running clone of itself, or that cannot
                 finish healing. The latter accepts the loss that `recovery` in GetFederation describes.
            operationId: FederationService_Unfence
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/UnfenceRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/UnfenceResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/federation/verify:
        post:
            tags:
                - FederationService
            description: |-
                Verify requests the digest of each channel from its source region and compares it with the
                 local digest at the same position.
            operationId: FederationService_Verify
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/VerifyRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/VerifyResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/flag-evaluation:
        post:
            tags:
                - FlagService
            description: EvaluateFlags evaluates every flag of a namespace that the caller may get.
            operationId: FlagService_EvaluateFlags
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/EvaluateFlagsRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/EvaluateFlagsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/flag-evaluation/{name}:
        post:
            tags:
                - FlagService
            description: EvaluateFlag returns the variant of one flag for a context.
            operationId: FlagService_EvaluateFlag
            parameters:
                - name: name
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/EvaluateFlagRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/EvaluateFlagResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/heartbeat:
        post:
            tags:
                - RegistryService
            description: |-
                Heartbeat renews the TTL checks of instances, and sets the status of external checks. Only status
                 transitions are written to the Raft log.
            operationId: RegistryService_Heartbeat
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/HeartbeatRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/HeartbeatResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/instances:
        post:
            tags:
                - RegistryService
            description: |-
                RegisterInstance writes an instance and its checks in one transaction, replacing any earlier
                 registration. A check keeps its status if it probes the same target. If the address or port of
                 the instance changes, or the type, path, port, host, TLS settings or datagram of the check, the
                 status is reset and the instance receives no traffic until the check passes.
            operationId: RegistryService_RegisterInstance
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/RegisterInstanceRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RegisterInstanceResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/issuers:
        get:
            tags:
                - LoginService
            description: ListIssuers returns all issuers, sorted by name. A region has at most 64.
            operationId: LoginService_ListIssuers
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListIssuersResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/issuers/{issuer.name}:
        put:
            tags:
                - LoginService
            description: PutIssuer adds or replaces an issuer.
            operationId: LoginService_PutIssuer
            parameters:
                - name: issuer.name
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/PutIssuerRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/PutIssuerResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/issuers/{name}:
        get:
            tags:
                - LoginService
            description: GetIssuer returns one issuer.
            operationId: LoginService_GetIssuer
            parameters:
                - name: name
                  in: path
                  required: true
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetIssuerResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        delete:
            tags:
                - LoginService
            description: DeleteIssuer deletes an issuer and ends its logins.
            operationId: LoginService_DeleteIssuer
            parameters:
                - name: name
                  in: path
                  required: true
                  schema:
                    type: string
                - name: options.request_id
                  in: query
                  description: |-
                    An idempotency key. Repeating a write with an ID that was already applied returns the original
                     result. A different request with that ID fails with `conflict`.
                     Limit: at most 64 bytes.
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision that the client had seen when it first sent this request ID.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: |-
                    The reason for the change, recorded for auditing.
                     Limit: at most 1,024 bytes.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DeleteIssuerResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/key-ring:
        get:
            tags:
                - KeyRingService
            description: |-
                GetKeyRing describes the keys of a tenant. For a region-wide caller, it also describes the master
                 key and each node.
            operationId: KeyRingService_GetKeyRing
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetKeyRingResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/kinds:
        get:
            tags:
                - DocumentService
            description: ListKinds lists the kinds that ResourceService supports.
            operationId: DocumentService_ListKinds
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListKindsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/kv/advance:
        post:
            tags:
                - KVService
            description: |-
                AdvanceRevision raises the revision of the region, which all tenants share. It requires the role
                 `admin` in the whole region.
            operationId: KVService_AdvanceRevision
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/AdvanceRevisionRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/AdvanceRevisionResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/kv/compact:
        post:
            tags:
                - KVService
            description: |-
                CompactKeys makes the history of the namespace's keys before a revision unreadable. Other namespaces
                 and other kinds keep theirs.
            operationId: KVService_CompactKeys
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/CompactKeysRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/CompactKeysResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/kv/delete:
        post:
            tags:
                - KVService
            description: DeleteKeys deletes a range of at most 10,000 keys in one revision.
            operationId: KVService_DeleteKeys
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/DeleteKeysRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DeleteKeysResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/kv/key:
        get:
            tags:
                - KVService
            description: GetKey returns one key.
            operationId: KVService_GetKey
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: key
                  in: query
                  schema:
                    type: string
                    format: bytes
                - name: revision
                  in: query
                  description: The revision to read at. 0 is the latest.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetKeyResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/kv/keys:
        get:
            tags:
                - KVService
            description: ListKeys returns the keys of a range, in byte order.
            operationId: KVService_ListKeys
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: range.key
                  in: query
                  schema:
                    type: string
                    format: bytes
                - name: range.prefix
                  in: query
                  description: Selects all keys that start with `key`, which may be empty.
                  schema:
                    type: boolean
                - name: range.end
                  in: query
                  description: Selects the keys from `key` up to, but not including, `end`.
                  schema:
                    type: string
                    format: bytes
                - name: range.from_key
                  in: query
                  description: Selects all keys from `key` on.
                  schema:
                    type: boolean
                - name: revision
                  in: query
                  description: The revision to read at. 0 is the latest. All pages of a list show the same revision.
                  schema:
                    type: string
                - name: keys_only
                  in: query
                  description: Omits the values.
                  schema:
                    type: boolean
                - name: count_only
                  in: query
                  description: Returns only the number of keys.
                  schema:
                    type: boolean
                - name: page_size
                  in: query
                  description: |-
                    A page also ends once it exceeds 2 MiB.
                     Default: 500.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListKeysResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/kv/put:
        post:
            tags:
                - KVService
            description: PutKey writes one key.
            operationId: KVService_PutKey
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/PutKeyRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/PutKeyResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/kv/txn:
        post:
            tags:
                - KVService
            description: TxnKeys runs a transaction.
            operationId: KVService_TxnKeys
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/TxnKeysRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/TxnKeysResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/kv/watch:
        get:
            tags:
                - KVService
            description: WatchKeys streams the changes of a range in revision order, without gaps or duplicates.
            operationId: KVService_WatchKeys
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: range.key
                  in: query
                  schema:
                    type: string
                    format: bytes
                - name: range.prefix
                  in: query
                  description: Selects all keys that start with `key`, which may be empty.
                  schema:
                    type: boolean
                - name: range.end
                  in: query
                  description: Selects the keys from `key` up to, but not including, `end`.
                  schema:
                    type: string
                    format: bytes
                - name: range.from_key
                  in: query
                  description: Selects all keys from `key` on.
                  schema:
                    type: boolean
                - name: from_revision
                  in: query
                  description: The first revision to report. 0 starts after the current revision.
                  schema:
                    type: string
                - name: previous
                  in: query
                  description: Includes the previous version with each change.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/WatchKeysResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/lease-keep-alives:
        post:
            tags:
                - LeaseService
            description: KeepAliveLeases restarts the TTL of leases, counted from the time at which the request was sent.
            operationId: LeaseService_KeepAliveLeases
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/KeepAliveLeasesRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/KeepAliveLeasesResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/leases:
        get:
            tags:
                - LeaseService
            description: ListLeases returns the leases of a namespace, ordered by ID.
            operationId: LeaseService_ListLeases
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: |-
                    Default: 500.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListLeasesResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        post:
            tags:
                - LeaseService
            description: GrantLease creates a lease.
            operationId: LeaseService_GrantLease
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/GrantLeaseRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GrantLeaseResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/leases/{id}:
        get:
            tags:
                - LeaseService
            description: GetLease returns one lease.
            operationId: LeaseService_GetLease
            parameters:
                - name: id
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: keys
                  in: query
                  description: Includes the attached keys. The caller must be allowed to get each of them.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetLeaseResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        delete:
            tags:
                - LeaseService
            description: RevokeLease ends a lease now.
            operationId: LeaseService_RevokeLease
            parameters:
                - name: id
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: options.request_id
                  in: query
                  description: |-
                    An idempotency key. Repeating a write with an ID that was already applied returns the original
                     result. A different request with that ID fails with `conflict`.
                     Limit: at most 64 bytes.
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision that the client had seen when it first sent this request ID.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: |-
                    The reason for the change, recorded for auditing.
                     Limit: at most 1,024 bytes.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RevokeLeaseResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/lock-acquire/**:
        post:
            tags:
                - LockService
            description: |-
                AcquireLock joins the queue of a lock and waits for it. Repeating the call keeps the position, and
                 replaces the value.
            operationId: LockService_AcquireLock
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/AcquireLockRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/AcquireLockResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/lock-release/**:
        post:
            tags:
                - LockService
            description: ReleaseLock releases a lock, or leaves its queue.
            operationId: LockService_ReleaseLock
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/ReleaseLockRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ReleaseLockResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/lock-watch:
        get:
            tags:
                - LockService
            description: |-
                WatchLock sends the state of a lock, and again whenever its holders or their values change. It may
                 skip states that are already outdated.
            operationId: LockService_WatchLock
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: name
                  in: query
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/WatchLockResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/locks:
        get:
            tags:
                - LockService
            description: ListLocks returns the locks that are held, ordered by name.
            operationId: LockService_ListLocks
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: prefix
                  in: query
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: |-
                    Default: 100.
                     Limit: at most 1,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListLocksResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/locks/**:
        get:
            tags:
                - LockService
            description: GetLock returns the holders and waiters of a lock. A free lock has none.
            operationId: LockService_GetLock
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetLockResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/login:
        get:
            tags:
                - LoginService
            description: |-
                ListLoginProviders returns what a client needs to start an interactive login. It requires no
                 credentials.
            operationId: LoginService_ListLoginProviders
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListLoginProvidersResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        post:
            tags:
                - LoginService
            description: |-
                Login exchanges an ID token, the JWT of a CI job or a Kubernetes service account token for an
                 API token. It requires no other credentials.
            operationId: LoginService_Login
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/LoginRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/LoginResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/login/finish:
        post:
            tags:
                - LoginService
            description: |-
                FinishBrowserLogin redeems the authorization code that the provider has returned to the page,
                 and exchanges the ID token for an API token. It requires no other credentials. Any node of the
                 region can finish a login.
            operationId: LoginService_FinishBrowserLogin
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/FinishBrowserLoginRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/FinishBrowserLoginResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/login/start:
        post:
            tags:
                - LoginService
            description: |-
                StartBrowserLogin returns the URL at which a user logs in to a provider, for a web page that
                 cannot contact the provider itself. It requires no credentials and stores nothing.
            operationId: LoginService_StartBrowserLogin
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/StartBrowserLoginRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/StartBrowserLoginResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/logout:
        post:
            tags:
                - LoginService
            description: Logout revokes the token of the call, which must have been issued by Login.
            operationId: LoginService_Logout
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/LogoutRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/LogoutResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/lookup/{service}:
        get:
            tags:
                - RegistryService
            description: |-
                Lookup returns the endpoints that a client in this region would receive for a service, and the
                 reason.
            operationId: RegistryService_Lookup
            parameters:
                - name: service
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: port
                  in: query
                  description: |-
                    The named port of the service.
                     Default: the default port.
                  schema:
                    type: string
                - name: tag
                  in: query
                  schema:
                    type: string
                - name: zone
                  in: query
                  description: The zone of the client, which determines the order of localities.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: region
                  in: query
                  description: |-
                    Returns only the endpoints in the region with this name, alias or ID. If omitted, the normal
                     failover order selects the endpoints.
                  schema:
                    type: string
                - name: all_regions
                  in: query
                  description: Returns the endpoints of all regions, nearest first. Cannot be combined with `region`.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/LookupResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/members:
        get:
            tags:
                - ClusterService
            description: ListMembers lists the nodes of the region.
            operationId: ClusterService_ListMembers
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListMembersResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        post:
            tags:
                - MemberService
            description: |-
                AddMember returns a token with which a node can join the region, as an additional member or as
                 the replacement for a dead one. It revokes any earlier token for the same name.
            operationId: MemberService_AddMember
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/AddMemberRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/AddMemberResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/members/{name}:
        delete:
            tags:
                - MemberService
            description: RemoveMember permanently removes a node from the region and revokes the token for its name.
            operationId: MemberService_RemoveMember
            parameters:
                - name: name
                  in: path
                  required: true
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RemoveMemberResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/members/{name}/promote:
        post:
            tags:
                - MemberService
            description: PromoteMember promotes a standby to a voter.
            operationId: MemberService_PromoteMember
            parameters:
                - name: name
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/PromoteMemberRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/PromoteMemberResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/mesh/bundle:
        get:
            tags:
                - WorkloadService
            description: GetTrustBundle returns the roots of all trust domains that this region trusts.
            operationId: WorkloadService_GetTrustBundle
            parameters:
                - name: version
                  in: query
                  description: If this is the current version, the call waits for a change, for at most `wait`.
                  schema:
                    type: string
                - name: wait
                  in: query
                  description: 'Limit: at most 1m.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetTrustBundleResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/mesh/ca:
        get:
            tags:
                - MeshCAService
            description: GetMeshCA returns the state of the CA and of its rotation.
            operationId: MeshCAService_GetMeshCA
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetMeshCAResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/mesh/ca/rotate:
        post:
            tags:
                - MeshCAService
            description: |-
                RotateMeshCA starts a rotation, or changes the one that is in progress. The leader takes it through
                 its stages.
            operationId: MeshCAService_RotateMeshCA
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/RotateMeshCARequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RotateMeshCAResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/mesh/certificates:
        post:
            tags:
                - WorkloadService
            description: IssueCertificate signs a key for the identity of a service.
            operationId: WorkloadService_IssueCertificate
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/IssueCertificateRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/IssueCertificateResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/mesh/check:
        post:
            tags:
                - IntentionService
            description: CheckIntention decides a call in the same way as the sidecars of the destination.
            operationId: IntentionService_CheckIntention
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/CheckIntentionRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/CheckIntentionResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/mesh/graph:
        get:
            tags:
                - GraphService
            description: GetServiceGraph lists the calls to the services of a namespace, by caller.
            operationId: GraphService_GetServiceGraph
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: service
                  in: query
                  description: Includes only the calls to and from this service.
                  schema:
                    type: string
                - name: window
                  in: query
                  description: The period over which calls are counted.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: all_namespaces
                  in: query
                  description: |-
                    Includes all namespaces of the tenant in which the caller may see calls. Cannot be combined with
                     `namespace`.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetServiceGraphResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/mesh/suggestions:
        get:
            tags:
                - GraphService
            description: SuggestIntentions returns intentions that allow the observed calls. It writes nothing.
            operationId: GraphService_SuggestIntentions
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: destination
                  in: query
                  description: Includes only the calls to this service.
                  schema:
                    type: string
                - name: window
                  in: query
                  description: The period of the calls to consider.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/SuggestIntentionsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/overrides:
        get:
            tags:
                - OverrideService
            description: |-
                ListOverrides lists the overrides of the records that the caller may list, from the memory of
                 the responding node.
            operationId: OverrideService_ListOverrides
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: all_namespaces
                  in: query
                  description: Includes every namespace of the tenant. Cannot be combined with `namespace`.
                  schema:
                    type: boolean
                - name: all_tenants
                  in: query
                  description: Includes every namespace of every tenant. Cannot be combined with `tenant` or `namespace`.
                  schema:
                    type: boolean
                - name: page_size
                  in: query
                  description: |-
                    The maximum number of items to return. A page never has more than 1,000.
                     Default: 500.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListOverridesResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        put:
            tags:
                - OverrideService
            description: PutOverride creates or replaces an override. The value is validated like a stored one.
            operationId: OverrideService_PutOverride
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/PutOverrideRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/PutOverrideResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/overrides/**:
        delete:
            tags:
                - OverrideService
            description: DeleteOverride ends an override, so that readers receive the stored value again.
            operationId: OverrideService_DeleteOverride
            parameters:
                - name: kind
                  in: path
                  description: '`config` or `flag`.'
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: name
                  in: query
                  schema:
                    type: string
                - name: options.request_id
                  in: query
                  description: |-
                    An idempotency key. Repeating a write with an ID that was already applied returns the original
                     result. A different request with that ID fails with `conflict`.
                     Limit: at most 64 bytes.
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision that the client had seen when it first sent this request ID.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: |-
                    The reason for the change, recorded for auditing.
                     Limit: at most 1,024 bytes.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DeleteOverrideResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/proxies:
        get:
            tags:
                - ProxyService
            description: ListProxies lists the connected xDS clients.
            operationId: ProxyService_ListProxies
            parameters:
                - name: page_size
                  in: query
                  description: |-
                    The maximum number of items to return.
                     Default: 500.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListProxiesResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/proxies/{id}:
        get:
            tags:
                - ProxyService
            description: GetProxy returns the connected xDS clients with the given ID.
            operationId: ProxyService_GetProxy
            parameters:
                - name: id
                  in: path
                  required: true
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetProxyResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/region-readiness:
        get:
            tags:
                - ReadinessService
            description: |-
                GetReadiness reports what the loss of this region, and of each of its peers, would cost. A peer
                 reports only on the tenants that it has linked with this region.
            operationId: ReadinessService_GetReadiness
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetReadinessResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/region-traffic:
        get:
            tags:
                - DrainService
            description: GetRegionTraffic estimates the traffic between the member regions, and their remaining capacity.
            operationId: DrainService_GetRegionTraffic
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetRegionTrafficResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/rekey:
        post:
            tags:
                - KeyRingService
            description: |-
                Rekey starts a key rotation, or continues the one that is unfinished, and works on it for a short
                 time. Repeat the call with the `target` of the response until it reports `finished`.
            operationId: KeyRingService_Rekey
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/RekeyRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RekeyResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/resource-apply:
        post:
            tags:
                - ResourceService
            description: |-
                ApplyResources writes documents atomically in one transaction. They must have the same home
                 and, if that is another region, the same tenant. Use PutResource for tenants, namespaces,
                 placements, backup schedules, roles and bindings, and CheckResources to obtain warnings.
            operationId: ResourceService_ApplyResources
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/ApplyResourcesRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ApplyResourcesResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/resource-check:
        post:
            tags:
                - ResourceService
            description: |-
                CheckResources validates documents against each other and against the stored records, as
                 ApplyResources would, and divides them into transactions. It writes nothing. Documents whose
                 home is another region are validated there.
            operationId: ResourceService_CheckResources
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/CheckResourcesRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/CheckResourcesResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/resource-history/**:
        get:
            tags:
                - ResourceService
            description: |-
                ListResourceHistory lists the last 32 versions of a resource, including deletions, newest
                 first.
            operationId: ResourceService_ListResourceHistory
            parameters:
                - name: kind
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: name
                  in: query
                  schema:
                    type: string
                - name: limit
                  in: query
                  description: |-
                    The maximum number of versions to return.
                     Default: all retained versions (up to 32).
                  schema:
                    type: integer
                    format: uint32
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: |-
                    If set, the response is one page of at most this many items and 3 MiB. If omitted, the request
                     fails when the response would exceed 3 MiB.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListResourceHistoryResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/resource-rollback/**:
        post:
            tags:
                - ResourceService
            description: |-
                RollbackResource writes a retained version as a new version, even if the resource has since
                 been deleted. The write is validated like any other. A version of a policy that was never
                 promoted starts a rollout.
            operationId: ResourceService_RollbackResource
            parameters:
                - name: kind
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/RollbackResourceRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RollbackResourceResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/resource-watch/{kind}:
        get:
            tags:
                - ResourceService
            description: WatchResources streams the changes to one kind, in the same way as WatchService.Watch.
            operationId: ResourceService_WatchResources
            parameters:
                - name: kind
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: prefix
                  in: query
                  description: Includes only names with this prefix.
                  schema:
                    type: string
                - name: from_revision
                  in: query
                  description: The first revision to report. 0 starts after the current revision.
                  schema:
                    type: string
                - name: progress
                  in: query
                  description: |-
                    The maximum interval between progress notifications on an idle watch.
                     Default: 30s.
                     Limit: 1s to 10m.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: from_incarnation
                  in: query
                  description: The incarnation in which the client observed the state before `from_revision`. 0 if unknown.
                  schema:
                    type: string
                - name: all_namespaces
                  in: query
                  description: Reports the changes in all namespaces of the tenant. Cannot be combined with `namespace`.
                  schema:
                    type: boolean
                - name: with_overrides
                  in: query
                  description: Returns this region's overrides of config entries and flags instead of the stored values.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/WatchResourcesResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/resources:
        put:
            tags:
                - ResourceService
            description: |-
                PutResource creates or replaces a resource. Omitted fields are cleared, but the write is rejected
                 if that would remove the copies or the rotation of a secret, or the TLS of a service. See the
                 field `remove` of those kinds.
            operationId: ResourceService_PutResource
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/PutResourceRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/PutResourceResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/resources/**:
        get:
            tags:
                - ResourceService
            description: GetResource returns a resource, optionally as of an earlier revision.
            operationId: ResourceService_GetResource
            parameters:
                - name: kind
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: name
                  in: query
                  schema:
                    type: string
                - name: revision
                  in: query
                  description: |-
                    Reads the state as of this revision.
                     Default: the latest revision.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: with_overrides
                  in: query
                  description: Returns this region's overrides of config entries and flags instead of the stored values.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetResourceResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        delete:
            tags:
                - ResourceService
            description: |-
                DeleteResource deletes a resource, which RollbackResource can restore. A secret that has a value
                 keeps its metadata, and its versions are unreadable until UndeleteSecretVersions restores them.
            operationId: ResourceService_DeleteResource
            parameters:
                - name: kind
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: name
                  in: query
                  schema:
                    type: string
                - name: expect_revision
                  in: query
                  description: Rejects the request unless the resource is at this revision (its ETag). 0 skips the check.
                  schema:
                    type: string
                - name: options.request_id
                  in: query
                  description: |-
                    An idempotency key. Repeating a write with an ID that was already applied returns the original
                     result. A different request with that ID fails with `conflict`.
                     Limit: at most 64 bytes.
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision that the client had seen when it first sent this request ID.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: |-
                    The reason for the change, recorded for auditing.
                     Limit: at most 1,024 bytes.
                  schema:
                    type: string
                - name: force
                  in: query
                  description: |-
                    Allows a placement change that hides visible records. Without it, such a request is rejected
                     with the number of affected records.
                  schema:
                    type: boolean
                - name: destroy
                  in: query
                  description: Permanently removes a secret with its settings and all its versions. Not valid for other kinds.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DeleteResourceResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/resources/{kind}:
        get:
            tags:
                - ResourceService
            description: ListResources lists the resources of one kind.
            operationId: ResourceService_ListResources
            parameters:
                - name: kind
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: prefix
                  in: query
                  description: Includes only names with this prefix.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: |-
                    The maximum number of items to return.
                     Default: 500.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
                - name: with_overrides
                  in: query
                  description: Returns this region's overrides of config entries and flags instead of the stored values.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListResourcesResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/rollouts:
        get:
            tags:
                - RolloutService
            description: ListRollouts returns the latest rollout of each policy in a namespace.
            operationId: RolloutService_ListRollouts
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: kind
                  in: query
                  description: Returns only the rollouts of this kind of traffic policy.
                  schema:
                    type: string
                - name: name
                  in: query
                  description: Returns only the rollout of the policy with this name and `kind`.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: |-
                    The maximum number of items to return.
                     Default: 500.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
                - name: allowed_only
                  in: query
                  description: If the caller's roles cover only some names, returns those rollouts instead of a denial.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListRolloutsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/rollouts/{kind}/{name}:
        post:
            tags:
                - RolloutService
            description: |-
                ControlRollout stops, promotes, retries or discards a rollout. The caller must be authorized to
                 write the policy.
            operationId: RolloutService_ControlRollout
            parameters:
                - name: kind
                  in: path
                  required: true
                  schema:
                    type: string
                - name: name
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/ControlRolloutRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ControlRolloutResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/routes:
        get:
            tags:
                - RegistryService
            description: ListRoutes lists the routes in a namespace.
            operationId: RegistryService_ListRoutes
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: |-
                    The maximum number of items to return.
                     Default: 500.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListRoutesResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/routes/{name}:
        get:
            tags:
                - RegistryService
            description: GetRoute returns a route.
            operationId: RegistryService_GetRoute
            parameters:
                - name: name
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetRouteResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        delete:
            tags:
                - RegistryService
            description: DeleteRoute deletes a route.
            operationId: RegistryService_DeleteRoute
            parameters:
                - name: name
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: expect_revision
                  in: query
                  description: Rejects the request unless the resource is at this revision (its ETag). 0 skips the check.
                  schema:
                    type: string
                - name: options.request_id
                  in: query
                  description: |-
                    An idempotency key. Repeating a write with an ID that was already applied returns the original
                     result. A different request with that ID fails with `conflict`.
                     Limit: at most 64 bytes.
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision that the client had seen when it first sent this request ID.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: |-
                    The reason for the change, recorded for auditing.
                     Limit: at most 1,024 bytes.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DeleteRouteResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/routes/{route.name}:
        put:
            tags:
                - RegistryService
            description: PutRoute creates or replaces a route.
            operationId: RegistryService_PutRoute
            parameters:
                - name: route.name
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/PutRouteRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/PutRouteResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/search:
        get:
            tags:
                - BrowseService
            description: Search finds tenants, namespaces, services, instances and resources by a part of their name.
            operationId: BrowseService_Search
            parameters:
                - name: query
                  in: query
                  description: |-
                    The text that a name must contain, in any letter case. Instances are matched by ID and address,
                     or by `SERVICE/ID` if the text contains a slash.
                  schema:
                    type: string
                - name: limit
                  in: query
                  description: |-
                    The maximum number of results of each kind.
                     Default: 5.
                     Limit: at most 50.
                  schema:
                    type: integer
                    format: uint32
                - name: first_tenant
                  in: query
                  description: |-
                    The tenant that is searched first, and whose results win ties.
                     Default: `default`.
                  schema:
                    type: string
                - name: first_namespace
                  in: query
                  description: |-
                    The namespace of `first_tenant` that is searched first.
                     Default: `default`.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/SearchResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/secret-delete/**:
        post:
            tags:
                - SecretService
            description: DeleteSecretVersions deletes or destroys versions.
            operationId: SecretService_DeleteSecretVersions
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/DeleteSecretVersionsRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DeleteSecretVersionsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/secret-mounts/**:
        put:
            tags:
                - SecretService
            description: |-
                MountSecrets makes the Vault API serve a folder of secrets as a KV mount. It does nothing if the
                 same mount exists.
            operationId: SecretService_MountSecrets
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/MountSecretsRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/MountSecretsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/secret-rollback/**:
        post:
            tags:
                - SecretService
            description: RollbackSecret writes the value of an earlier version as a new version.
            operationId: SecretService_RollbackSecret
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/RollbackSecretRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RollbackSecretResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/secret-rotate/**:
        post:
            tags:
                - SecretService
            description: RotateSecret generates a new version with the secret's rotation method, and waits for the result.
            operationId: SecretService_RotateSecret
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/RotateSecretRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RotateSecretResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/secret-undelete/**:
        post:
            tags:
                - SecretService
            description: UndeleteSecretVersions makes deleted or expired versions readable again.
            operationId: SecretService_UndeleteSecretVersions
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/UndeleteSecretVersionsRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/UndeleteSecretVersionsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/secrets/**:
        get:
            tags:
                - SecretService
            description: RevealSecret returns the value of a version. The call is in the audit log before it responds.
            operationId: SecretService_RevealSecret
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: version
                  in: query
                  description: |-
                    The version to read.
                     Default: the current version.
                  schema:
                    type: string
                - name: previous
                  in: query
                  description: |-
                    Reads the version that the last rotation replaced, while its overlap period lasts. Cannot be
                     combined with `version`.
                  schema:
                    type: boolean
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RevealSecretResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        put:
            tags:
                - SecretService
            description: |-
                PutSecret writes a new version, changes the settings of a secret, or both. It creates the secret
                 if necessary.
            operationId: SecretService_PutSecret
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/PutSecretRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/PutSecretResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/servers:
        get:
            tags:
                - ClusterService
            description: |-
                ListServers returns the addresses at which a client can reach the HTTP API of the region. It
                 requires a credential, but no role.
            operationId: ClusterService_ListServers
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListServersResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/services:
        get:
            tags:
                - RegistryService
            description: ListServices lists and counts the services in a namespace, or in all namespaces of a tenant.
            operationId: RegistryService_ListServices
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: tag
                  in: query
                  description: Returns only services that have an instance with this tag.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: |-
                    The maximum number of items to return.
                     Default: 500.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
                - name: name_contains
                  in: query
                  description: Returns only services whose name contains this text, in any letter case.
                  schema:
                    type: string
                - name: names
                  in: query
                  description: |-
                    Returns only services with one of these names. A name that does not exist is not an error.
                     Limit: at most 200.
                  schema:
                    type: array
                    items:
                        type: string
                - name: health
                  in: query
                  description: Returns only services with one of these health states.
                  schema:
                    type: array
                    items:
                        type: integer
                        format: enum
                - name: all_namespaces
                  in: query
                  description: |-
                    Lists the services of all namespaces of the tenant in which the caller may list services, by
                     namespace and name. Cannot be combined with `namespace`.
                  schema:
                    type: boolean
                - name: allowed_only
                  in: query
                  description: If the caller's roles cover only some names, returns those services instead of a denial.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListServicesResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/services/{name}:
        get:
            tags:
                - RegistryService
            description: GetService returns the definition and the instances of a service.
            operationId: RegistryService_GetService
            parameters:
                - name: name
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: |-
                    If set, the response is one page of at most this many items and 3 MiB. If omitted, the request
                     fails when the response would exceed 3 MiB.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetServiceResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        delete:
            tags:
                - RegistryService
            description: DeleteService deletes a service definition. The instances remain registered.
            operationId: RegistryService_DeleteService
            parameters:
                - name: name
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: expect_revision
                  in: query
                  description: Rejects the request unless the resource is at this revision (its ETag). 0 skips the check.
                  schema:
                    type: string
                - name: options.request_id
                  in: query
                  description: |-
                    An idempotency key. Repeating a write with an ID that was already applied returns the original
                     result. A different request with that ID fails with `conflict`.
                     Limit: at most 64 bytes.
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision that the client had seen when it first sent this request ID.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: |-
                    The reason for the change, recorded for auditing.
                     Limit: at most 1,024 bytes.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DeleteServiceResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/services/{service.name}:
        put:
            tags:
                - RegistryService
            description: PutService creates or replaces a service definition.
            operationId: RegistryService_PutService
            parameters:
                - name: service.name
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/PutServiceRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/PutServiceResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/services/{service}/instances:
        get:
            tags:
                - RegistryService
            description: ListInstances lists the instances of a service.
            operationId: RegistryService_ListInstances
            parameters:
                - name: service
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: tag
                  in: query
                  schema:
                    type: string
                - name: zone
                  in: query
                  schema:
                    type: string
                - name: health
                  in: query
                  description: Returns only instances with this health status.
                  schema:
                    type: integer
                    format: enum
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: |-
                    The maximum number of items to return.
                     Default: 500.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
                - name: region
                  in: query
                  description: Returns only instances in the region with this name, alias or ID.
                  schema:
                    type: string
                - name: id
                  in: query
                  description: Returns only the instance of this region with this ID. A caller who may register that instance needs no permission to list.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListInstancesResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/services/{service}/instances/{id}:
        delete:
            tags:
                - RegistryService
            description: |-
                DeregisterInstance removes an instance and its checks. With `drain`, the instance is first
                 marked as draining and is removed when the period has elapsed.
            operationId: RegistryService_DeregisterInstance
            parameters:
                - name: service
                  in: path
                  required: true
                  schema:
                    type: string
                - name: id
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: drain
                  in: query
                  description: |-
                    How long the instance drains before it is removed. The call returns as soon as the instance is
                     marked as draining.
                     Limit: 0s to 1h.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: options.request_id
                  in: query
                  description: |-
                    An idempotency key. Repeating a write with an ID that was already applied returns the original
                     result. A different request with that ID fails with `conflict`.
                     Limit: at most 64 bytes.
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision that the client had seen when it first sent this request ID.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: |-
                    The reason for the change, recorded for auditing.
                     Limit: at most 1,024 bytes.
                  schema:
                    type: string
                - name: handover
                  in: query
                  description: |-
                    Set by a process that drains its own instance. Heartbeats then report the instance as unknown,
                     so that another process with the same ID registers it again. It has no effect on an instance
                     that is already draining without it.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DeregisterInstanceResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/services/{service}/instances/{id}/maintenance:
        put:
            tags:
                - RegistryService
            description: |-
                SetMaintenance puts an instance into maintenance mode, in which it is critical and receives no
                 traffic, or ends that mode. Registering the instance again does not end it.
            operationId: RegistryService_SetMaintenance
            parameters:
                - name: service
                  in: path
                  required: true
                  schema:
                    type: string
                - name: id
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/SetMaintenanceRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/SetMaintenanceResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/shared-access:
        get:
            tags:
                - RBACService
            description: ListSharedAccess lists what each peer region shares with a tenant, and whether it is accepted.
            operationId: RBACService_ListSharedAccess
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListSharedAccessResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/status:
        get:
            tags:
                - ClusterService
            description: GetStatus returns the status of the responding node and its region.
            operationId: ClusterService_GetStatus
            parameters:
                - name: state_hash
                  in: query
                  description: |-
                    Computes `state_hash` and `content_hash`, which reads the entire state. Only operators can
                     request this.
                  schema:
                    type: boolean
                - name: read_secrets
                  in: query
                  description: Decrypts every version of every secret and transit key, and reports the result in `secrets`.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetStatusResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/subscribe:
        post:
            tags:
                - SubscriptionService
            description: |-
                Subscribe sends the current state of each target, followed by its changes. A target that
                 states its position receives the changes since then, or its current state if that history is
                 gone. Over HTTP, each line is one JSON message.
            operationId: SubscriptionService_Subscribe
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/SubscribeRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/SubscribeResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/tenants:
        get:
            tags:
                - TenantService
            description: ListTenants lists the tenants of the region.
            operationId: TenantService_ListTenants
            parameters:
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: |-
                    The maximum number of items to return.
                     Default: 500.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListTenantsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        post:
            tags:
                - TenantService
            description: CreateTenant creates a tenant and its `default` namespace.
            operationId: TenantService_CreateTenant
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/CreateTenantRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/CreateTenantResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/tenants/{namespace.tenant}/namespaces:
        post:
            tags:
                - TenantService
            description: CreateNamespace creates a namespace in a tenant.
            operationId: TenantService_CreateNamespace
            parameters:
                - name: namespace.tenant
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/CreateNamespaceRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/CreateNamespaceResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/tenants/{name}:
        delete:
            tags:
                - TenantService
            description: |-
                DeleteTenant deletes a tenant. It fails if the tenant has any namespace other than an empty
                 `default`.
            operationId: TenantService_DeleteTenant
            parameters:
                - name: name
                  in: path
                  required: true
                  schema:
                    type: string
                - name: options.request_id
                  in: query
                  description: |-
                    An idempotency key. Repeating a write with an ID that was already applied returns the original
                     result. A different request with that ID fails with `conflict`.
                     Limit: at most 64 bytes.
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision that the client had seen when it first sent this request ID.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: |-
                    The reason for the change, recorded for auditing.
                     Limit: at most 1,024 bytes.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DeleteTenantResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/tenants/{tenant}/namespaces:
        get:
            tags:
                - TenantService
            description: ListNamespaces lists the namespaces of a tenant.
            operationId: TenantService_ListNamespaces
            parameters:
                - name: tenant
                  in: path
                  required: true
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: |-
                    The maximum number of items to return.
                     Default: 500.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListNamespacesResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/tenants/{tenant}/namespaces/{name}:
        delete:
            tags:
                - TenantService
            description: DeleteNamespace deletes a namespace. It fails if the namespace contains any records.
            operationId: TenantService_DeleteNamespace
            parameters:
                - name: tenant
                  in: path
                  required: true
                  schema:
                    type: string
                - name: name
                  in: path
                  required: true
                  schema:
                    type: string
                - name: options.request_id
                  in: query
                  description: |-
                    An idempotency key. Repeating a write with an ID that was already applied returns the original
                     result. A different request with that ID fails with `conflict`.
                     Limit: at most 64 bytes.
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision that the client had seen when it first sent this request ID.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: |-
                    The reason for the change, recorded for auditing.
                     Limit: at most 1,024 bytes.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DeleteNamespaceResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/tenants/{tenant}/quota:
        get:
            tags:
                - QuotaService
            description: |-
                GetTenantQuota returns the limits of a tenant and its usage. Every caller with a permission in
                 the tenant can read them.
            operationId: QuotaService_GetTenantQuota
            parameters:
                - name: tenant
                  in: path
                  required: true
                  schema:
                    type: string
                - name: namespace
                  in: query
                  description: If this namespace survives its region, `entries` and `bytes` are those of the group.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetTenantQuotaResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        post:
            tags:
                - QuotaService
            description: |-
                SetTenantQuota changes some limits of a tenant. It requires a region-wide `admin` permission on
                 `tenant`. A limit can be lower than the usage: nothing is deleted or disconnected, but the usage
                 cannot grow.
            operationId: QuotaService_SetTenantQuota
            parameters:
                - name: tenant
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/SetTenantQuotaRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/SetTenantQuotaResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/timeline/{service}:
        get:
            tags:
                - TimelineService
            description: GetTimeline lists the changes that affected a service. The service may have been deleted.
            operationId: TimelineService_GetTimeline
            parameters:
                - name: service
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: since
                  in: query
                  description: |-
                    The start of the period: an RFC 3339 time, or a duration before now such as `10m`.
                     Default: the start of the retention period.
                  schema:
                    type: string
                - name: until
                  in: query
                  description: |-
                    The end of the period, in the same form.
                     Default: now.
                  schema:
                    type: string
                - name: limit
                  in: query
                  description: |-
                    The maximum number of events. The newest are returned.
                     Default: `100`.
                  schema:
                    type: integer
                    format: uint32
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetTimelineResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/timeline/{service}/lookup:
        get:
            tags:
                - TimelineService
            description: LookupAt returns the endpoints and traffic shares that a service had at a time in the past.
            operationId: TimelineService_LookupAt
            parameters:
                - name: service
                  in: path
                  required: true
                  schema:
                    type: string
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: at
                  in: query
                  description: An RFC 3339 time, or a duration before now such as `10m`.
                  schema:
                    type: string
                - name: port
                  in: query
                  description: |-
                    The named port of the service.
                     Default: the default port.
                  schema:
                    type: string
                - name: tag
                  in: query
                  schema:
                    type: string
                - name: zone
                  in: query
                  description: The zone of the client, which determines the order of localities.
                  schema:
                    type: string
                - name: region
                  in: query
                  description: Returns only the endpoints in the region with this name, alias or ID.
                  schema:
                    type: string
                - name: all_regions
                  in: query
                  description: Returns the endpoints of all regions, nearest first. Cannot be combined with `region`.
                  schema:
                    type: boolean
                - name: explain
                  in: query
                  description: Also returns `explanation`.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/LookupAtResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/tokens:
        get:
            tags:
                - RBACService
            description: ListTokens lists the tokens of a tenant, without their secrets.
            operationId: RBACService_ListTokens
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: logins
                  in: query
                  description: Lists logins instead of named tokens. Requires tenant `*`.
                  schema:
                    type: boolean
                - name: page_size
                  in: query
                  description: |-
                    The maximum number of items to return.
                     Default: 500.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: |-
                    The maximum age of the node's own state and of its copy of each region that appears in the
                     response. Used by BOUNDED and, if set, by every other level except HOME.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: |-
                    With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                     too old.
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: |-
                    The `session_token` of an earlier response, or several tokens separated by commas. Used by
                     SESSION and, if set, by every other level except HOME.
                  schema:
                    type: string
                - name: allowed_only
                  in: query
                  description: If the caller's roles cover only some names, returns those tokens instead of a denial.
                  schema:
                    type: boolean
                - name: all
                  in: query
                  description: |-
                    Also lists the tokens of the Vault and Consul APIs and the users of the etcd API. With tenant `*`,
                     lists the credentials of all tenants, and logins.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListTokensResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        post:
            tags:
                - RBACService
            description: |-
                CreateToken creates a token and returns its secret, which cannot be retrieved again. The caller
                 must have every permission that existing bindings grant to a token of that name.
            operationId: RBACService_CreateToken
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/CreateTokenRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/CreateTokenResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/tokens/**:
        delete:
            tags:
                - RBACService
            description: RevokeToken deletes a token and ends the streams that use it.
            operationId: RBACService_RevokeToken
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: options.request_id
                  in: query
                  description: |-
                    An idempotency key. Repeating a write with an ID that was already applied returns the original
                     result. A different request with that ID fails with `conflict`.
                     Limit: at most 64 bytes.
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision that the client had seen when it first sent this request ID.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: |-
                    The reason for the change, recorded for auditing.
                     Limit: at most 1,024 bytes.
                  schema:
                    type: string
                - name: api
                  in: query
                  description: The API that issued the credential, as in `Token.api`.
                  schema:
                    type: string
                - name: namespace
                  in: query
                  description: The namespace of the credential, as in `Token.namespace`.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/RevokeTokenResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/traffic:
        get:
            tags:
                - ProxyService
            description: ListTraffic returns recent traffic metrics from the region's Envoy proxies, busiest first.
            operationId: ProxyService_ListTraffic
            parameters:
                - name: by
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: tenant
                  in: query
                  description: |-
                    Returns only the traffic of this tenant.
                     Default: all tenants.
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: limit
                  in: query
                  description: |-
                    The maximum number of rows to return.
                     Default: 1,000.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListTrafficResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/traffic/history:
        get:
            tags:
                - TrafficHistoryService
            description: |-
                GetTrafficHistory returns up to 15 minutes of the traffic of one service, route or proxy,
                 combined across the nodes of the region.
            operationId: TrafficHistoryService_GetTrafficHistory
            parameters:
                - name: by
                  in: query
                  description: |-
                    What `name` refers to.
                     Default: a service.
                  schema:
                    type: integer
                    format: enum
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: name
                  in: query
                  description: The name of the service or route, or the ID of the proxy. The ports of a service are combined.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetTrafficHistoryResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/traffic/preview:
        post:
            tags:
                - ProxyService
            description: PreviewTraffic reports which connected clients a write would affect. It writes nothing.
            operationId: ProxyService_PreviewTraffic
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/PreviewTrafficRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/PreviewTrafficResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/traffic/status:
        get:
            tags:
                - ProxyService
            description: |-
                ListTrafficStatus reports whether all clients in the region have applied each route, gateway,
                 certificate, policy and service definition.
            operationId: ProxyService_ListTrafficStatus
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: kind
                  in: query
                  description: |-
                    Returns only this kind: `route`, `gateway`, `certificate`, `service`, or a kind of traffic
                     policy such as `resilience`.
                  schema:
                    type: string
                - name: name
                  in: query
                  description: Returns only the resources with this name.
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: |-
                    The maximum number of items to return.
                     Default: 500.
                     Limit: at most 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: The `next_page_token` of the previous response.
                  schema:
                    type: string
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListTrafficStatusResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/txn:
        post:
            tags:
                - ConfigService
            description: Txn atomically evaluates a list of comparisons and runs one of two lists of operations.
            operationId: ConfigService_Txn
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/TxnRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/TxnResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/upgrade/finish:
        post:
            tags:
                - MemberService
            description: FinishUpgrade raises the feature level to the highest level that all members support.
            operationId: MemberService_FinishUpgrade
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/FinishUpgradeRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/FinishUpgradeResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/waf-events:
        get:
            tags:
                - FirewallService
            description: ListFirewallEvents lists the requests that matched rules, newest first.
            operationId: FirewallService_ListFirewallEvents
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: policy
                  in: query
                  description: Returns only the events of this policy.
                  schema:
                    type: string
                - name: rule
                  in: query
                  description: Returns only the events that matched this rule.
                  schema:
                    type: integer
                    format: uint32
                - name: refused
                  in: query
                  description: Returns only blocked requests.
                  schema:
                    type: boolean
                - name: limit
                  in: query
                  description: |-
                    The maximum number of events to return.
                     Default: 100.
                     Limit: at most 1,000.
                  schema:
                    type: integer
                    format: uint32
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListFirewallEventsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
        post:
            tags:
                - FirewallService
            description: |-
                ReportFirewallEvents receives events from `supercluster waf` and from built-in proxies. The
                 receiving node keeps the latest 10,000 events in memory.
            operationId: FirewallService_ReportFirewallEvents
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/ReportFirewallEventsRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ReportFirewallEventsResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/watch:
        get:
            tags:
                - WatchService
            description: |-
                Watch streams events in order, without gaps or duplicates, and can resume from a revision. Over
                 HTTP, each line is one JSON message. A client that falls behind is disconnected with an error
                 that contains the revision to resume from.
            operationId: WatchService_Watch
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: kind
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: prefix
                  in: query
                  description: |-
                    Reports only names with this prefix. Instances are named `SERVICE/ID`, and checks
                     `SERVICE/ID/CHECK`.
                  schema:
                    type: string
                - name: from_revision
                  in: query
                  description: The first revision to report. 0 starts after the current revision.
                  schema:
                    type: string
                - name: progress
                  in: query
                  description: |-
                    The maximum interval between progress notifications on an idle watch.
                     Default: 30s.
                     Limit: 1s to 10m.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: previous
                  in: query
                  description: Includes the previous value with each change.
                  schema:
                    type: boolean
                - name: from_incarnation
                  in: query
                  description: |-
                    The incarnation in which the client observed the state before `from_revision`, taken from the
                     last watch message or from the header of the preceding read. If the region has since been
                     restored to an earlier state, the watch fails with `compacted` and the client must list again.
                     0 skips this check.
                  schema:
                    type: string
                - name: all_namespaces
                  in: query
                  description: |-
                    Reports the changes in all namespaces of the tenant, including those that are created later.
                     Cannot be combined with `namespace`. The server confirms it with the response header
                     `x-supercluster-all-namespaces`.
                  schema:
                    type: boolean
                - name: ignore_overrides
                  in: query
                  description: Returns the stored values instead of this region's overrides.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/WatchResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/webhook-status:
        get:
            tags:
                - WebhookService
            description: |-
                ListWebhookStatus returns the delivery status of the webhooks in a namespace, as reported by
                 the leader.
            operationId: WebhookService_ListWebhookStatus
            parameters:
                - name: tenant
                  in: query
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: name
                  in: query
                  description: Selects one webhook. If it is empty, all webhooks in the namespace are listed.
                  schema:
                    type: string
                - name: allowed_only
                  in: query
                  description: If the caller's roles cover only some names, returns those webhooks instead of a denial.
                  schema:
                    type: boolean
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListWebhookStatusResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/webhook-test/{name}:
        post:
            tags:
                - WebhookService
            description: |-
                TestWebhook makes the leader send one signed test event, without retries. The call succeeds
                 even if the receiver does not accept the event; see `delivered` in the response.
            operationId: WebhookService_TestWebhook
            parameters:
                - name: name
                  in: path
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/TestWebhookRequest'
                required: true
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/TestWebhookResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
    /api/v1/whoami:
        get:
            tags:
                - RBACService
            description: WhoAmI returns the identity and the roles of the caller.
            operationId: RBACService_WhoAmI
            responses:
                "200":
                    description: OK
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/WhoAmIResponse'
                default:
                    description: Default error response
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/Error'
components:
    schemas:
        ACME:
            type: object
            properties:
                hosts:
                    type: array
                    items:
                        type: string
                    description: |-
                        The DNS names of the certificate. A wildcard such as `*.shop.example` requires `dns`.
                         Required.
                         Limit: at most 100 entries.
                email:
                    type: string
                    description: |-
                        The contact address of the account at the CA.
                         Limit: at most 254 characters.
                accept_terms:
                    type: boolean
                    description: |-
                        Accepts the CA's terms of service. It must be `true`.
                         Required.
                directory:
                    type: string
                    description: |-
                        The HTTPS URL of the CA's ACME directory.
                         Default: `https://acme-v02.api.letsencrypt.org/directory`.
                         Limit: at most 2,048 bytes.
                ca:
                    type: string
                    description: |-
                        The certificates, in PEM format, that verify the TLS certificate of `directory`.
                         Default: the server's system roots.
                         Limit: at most 64 KiB.
                external_account:
                    allOf:
                        - $ref: '#/components/schemas/ACMEExternalAccount'
                    description: The credentials for external account binding, which some CAs require.
                dns:
                    allOf:
                        - $ref: '#/components/schemas/ACMEDNS'
                    description: |-
                        Proves control of the hosts with DNS records (DNS-01).
                         Default: gateways answer the CA's HTTP requests (HTTP-01).
                reissue:
                    type: string
                    description: |-
                        Any text, such as a date. Changing it orders a new certificate with a new key immediately.
                         Limit: at most 64 bytes.
            description: The settings for obtaining a certificate with ACME (RFC 8555).
        ACMEDNS:
            type: object
            properties:
                rfc2136:
                    allOf:
                        - $ref: '#/components/schemas/ACMEDynamicUpdate'
                    description: Sends dynamic updates to a DNS server.
                webhook:
                    allOf:
                        - $ref: '#/components/schemas/ACMEWebhook'
                    description: Calls an HTTP endpoint that changes the records.
                propagation_delay:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The time that a new record needs to reach all name servers of its zone.
                         Default: `60s`.
                         Limit: at most 30 minutes.
                alias:
                    type: string
                    description: |-
                        The name at which the records are published, if `_acme-challenge.HOST` is a CNAME for it.
                         Default: `_acme-challenge.HOST`.
                         Limit: at most 253 characters.
            description: How the TXT records for DNS-01 are published. Set either `rfc2136` or `webhook`.
        ACMEDynamicUpdate:
            type: object
            properties:
                server:
                    type: string
                    description: |-
                        The primary server of the zone, as a host with an optional port.
                         Required.
                zone:
                    type: string
                    description: |-
                        The zone to update.
                         Default: the zone that the server reports for the record.
                key_name:
                    type: string
                    description: |-
                        The name of the TSIG key.
                         Required.
                algorithm:
                    type: string
                    description: |-
                        The algorithm of the TSIG key: `hmac-sha256`, `hmac-sha384` or `hmac-sha512`.
                         Default: `hmac-sha256`.
                secret:
                    type: string
                    description: |-
                        The TSIG key in base64. An update can omit it unless it changes the server or the alias, or
                         adds a host or a region. The API never returns it.
                         Limit: at most 1,024 bytes.
            description: A DNS server that accepts dynamic updates (RFC 2136) over TCP, signed with TSIG.
        ACMEExternalAccount:
            type: object
            properties:
                key_id:
                    type: string
                    description: |-
                        The key identifier from the CA.
                         Required.
                         Limit: at most 1,024 bytes.
                secret:
                    type: string
                    description: |-
                        The HMAC key from the CA, in base64url. An update can omit it unless `key_id` or the directory
                         changes. The API never returns it.
                         Limit: at most 1,024 bytes.
            description: The credentials that bind an ACME account to an existing account at the CA.
        ACMEStatus:
            type: object
            properties:
                state:
                    type: integer
                    description: The current state.
                    format: enum
                last_error:
                    type: string
                    description: Why the last attempt failed. It is cleared when a certificate is issued or the settings change.
                next_attempt:
                    type: string
                    description: |-
                        The time of the next attempt after a failure. It is absent while the order waits for a gateway
                         to serve its hosts.
                    format: date-time
                renew_at:
                    type: string
                    description: The time at which the issued certificate will be renewed.
                    format: date-time
                failures:
                    type: integer
                    description: The number of consecutive failed attempts.
                    format: uint32
                last_attempt:
                    type: string
                    description: The time at which the last attempt ended.
                    format: date-time
                account:
                    type: string
                    description: The URL of the account at the CA, as used in the `accounturi` parameter of CAA records.
                order:
                    type: string
                    description: The URL of the order in progress.
                issued_for:
                    type: string
                    description: A digest of the hosts, directory and `reissue` value with which `chain` was issued.
                missing_hosts:
                    type: array
                    items:
                        type: string
                    description: The hosts that `chain` lacks because the CA could not validate them.
            description: The progress of a certificate that is obtained with ACME.
        ACMEWebhook:
            type: object
            properties:
                url:
                    type: string
                    description: |-
                        The HTTP or HTTPS URL that receives the POST requests.
                         Required.
                         Limit: at most 2,048 bytes.
                secret:
                    type: string
                    description: |-
                        The key that signs requests: `whsec_` followed by random bytes in base64. An update can omit it
                         unless it changes the URL or the alias, or adds a host or a region. The API never returns it.
                         Limit: 24 to 64 bytes before encoding.
                ca:
                    type: string
                    description: |-
                        The certificates, in PEM format, that verify the endpoint's TLS certificate.
                         Default: the server's system roots.
                         Limit: at most 64 KiB.
            description: An HTTP endpoint that adds and removes TXT records.
        AcceptInvitationRequest:
            type: object
            properties:
                invitation:
                    $ref: '#/components/schemas/Invitation'
                replace_keys:
                    type: string
                    description: |-
                        The name or ID of the region that has new keys. If it is the inviting region, its new keys
                         replace its current ones. If it is this region, it confirms that `replaced_key` was its feed
                         key. Requires the verb `delete` on that region.
        AcceptInvitationResponse:
            type: object
            properties:
                peer:
                    $ref: '#/components/schemas/Peer'
        Access:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                target:
                    allOf:
                        - $ref: '#/components/schemas/Target'
                    description: |-
                        The traffic that the policy applies to: a tenant, namespace, gateway, service or route.
                         Required.
                jwt:
                    allOf:
                        - $ref: '#/components/schemas/Jwt'
                    description: Accepts JSON Web Tokens from one issuer.
                allow:
                    type: array
                    items:
                        $ref: '#/components/schemas/AccessRule'
                    description: |-
                        Authorization rules. A request must match at least one rule; otherwise it is rejected with
                         status 403.
                         Default: allow every request that has valid credentials.
                         Limit: at most 32 entries.
                api_key:
                    allOf:
                        - $ref: '#/components/schemas/ApiKey'
                    description: |-
                        Accepts the API keys of the consumers in the policy's namespace. Write `api_key: {}` to use the
                         default header.
                basic:
                    allOf:
                        - $ref: '#/components/schemas/BasicAuth'
                    description: Accepts the user names and passwords of the consumers in the policy's namespace.
                login:
                    allOf:
                        - $ref: '#/components/schemas/Login'
                    description: |-
                        Redirects browsers to an OpenID Connect provider to log in. Cannot be combined with `jwt.jwks`
                         or `jwt.keys.service`.
                external:
                    allOf:
                        - $ref: '#/components/schemas/ExternalAuthorization'
                    description: An external service that must also approve each request.
                literal_paths:
                    type: boolean
                    description: |-
                        Declares that the service treats `//`, `;`, `%2F` and `%5C` in a path literally. If false, such
                         paths are rejected wherever access depends on the path.
                         Default: `false`.
                locked:
                    type: array
                    items:
                        type: string
                    description: |-
                        Not supported, because access policies are never overridden.
                         Limit: must be empty.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
                rollout:
                    allOf:
                        - $ref: '#/components/schemas/Rollout'
                    description: |-
                        Rolls out a new version of the policy in stages.
                         Default: all proxies receive it at once.
                deny:
                    type: array
                    items:
                        $ref: '#/components/schemas/AccessRule'
                    description: |-
                        Rules for requests that are rejected with status 403, even if `allow` matches them. They can contain
                         only `methods`, `paths` and `clients`.
                         Limit: at most 32 entries.
                at_destination:
                    type: boolean
                    description: |-
                        Makes the sidecars of the target service enforce the policy, for every caller. They do not check
                         requests again that come from a gateway with a workload identity and a route to the service.
                         Requires a service as the target.
                         Default: `false`, so that only gateways and the proxies of callers enforce it.
                consumer_namespace:
                    type: string
                    description: |-
                        The namespace whose consumers `api_key` and `basic` accept. Cannot be combined with `login`.
                         Requires the permission to discover the consumers of that namespace.
                         Default: the policy's namespace.
                         Limit: a DNS label of at most 63 characters.
            description: |-
                An access policy authenticates and authorizes requests. A request must present one of the
                 configured credentials (`jwt`, `api_key`, `basic` or `login`), match a rule in `allow`, and be
                 approved by the `external` service. Each of these three steps is optional, but at least one must
                 be configured. Access policies do not override each other: a request must pass every policy that
                 applies to it.
        AccessCheck:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                verb:
                    type: string
                kind:
                    type: string
                name:
                    type: string
            description: AccessCheck describes a request of the caller. Its fields are those of CheckAccessRequest.
        AccessLog:
            type: object
            properties:
                to:
                    type: string
                    description: |-
                        The destination: `/dev/stdout`, `/dev/stderr`, or a file under `/var/log` on the host of each
                         proxy. With `proxy run -f`, also a file below `--allow-path`.
                         Default: `/dev/stdout`, unless `otlp` is set.
                         Limit: at most 1,024 characters.
                otlp:
                    allOf:
                        - $ref: '#/components/schemas/Collector'
                    description: A collector that receives the log. If `to` is also set, both receive it.
                format:
                    type: string
                    description: |-
                        `json`, `combined` (the NGINX and Apache format), or a template with field names in braces,
                         such as `{client} "{method} {path}" {status}`. The fields are `time`, `method`, `path`,
                         `query`, `protocol`, `host`, `status`, `grpc_status`, `flags`, `bytes`, `received`, `duration`,
                         `upstream`, `route`, `service`, `tenant`, `request_id`, `trace_id`, `user_agent`, `referer`,
                         `client`, `server_name`, `header:NAME` and `response:NAME`.
                         Default: `json`.
                         Limit: at most 2,048 characters.
                fields:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Additional fields for JSON and OTLP logs. Each value is a template as in `format`, for example
                         `{plan: "{header:x-plan}"}`. An empty string removes a field.
                         Limit: at most 64 entries.
                only:
                    allOf:
                        - $ref: '#/components/schemas/Logged'
                    description: |-
                        Filters the log.
                         Default: log every request.
            description: |-
                An access log, with one entry per request, or per connection on listeners that forward
                 connections.
        AccessObject:
            type: object
            properties:
                api:
                    type: string
                    description: '`vault` or `consul`.'
                type:
                    type: string
                    description: '`mount`, `login-method`, `role` or `policy`.'
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                    description: The name or the path.
                summary:
                    type: string
                    description: A short description, such as the type of a mount or the policies of a role.
            description: AccessObject is a mount, login method, role or policy of the Vault or Consul API.
        AccessRule:
            type: object
            properties:
                methods:
                    type: array
                    items:
                        type: string
                    description: |-
                        The allowed HTTP methods.
                         Default: all methods.
                         Limit: at most 16 entries of up to 32 characters.
                paths:
                    type: array
                    items:
                        type: string
                    description: |-
                        The allowed paths. Each starts with `/` and also covers the paths below it. Wildcards are not
                         supported.
                         Default: all paths.
                         Limit: at most 16 entries of up to 1,024 characters.
                claims:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        The required claims of the token or login. Each claim must equal the value or be a list that
                         contains it. `a.b` refers to the claim `b` nested in `a`.
                         Limit: at most 16 entries.
                clients:
                    type: array
                    items:
                        type: string
                    description: |-
                        The allowed client addresses, as IP addresses or CIDR ranges such as `10.0.0.0/8`.
                         Default: all addresses.
                         Limit: at most 64 entries of up to 64 characters.
                consumers:
                    type: array
                    items:
                        type: string
                    description: |-
                        The names of the allowed consumers. If omitted, the request does not have to come from a
                         consumer.
                         Limit: at most 64 entries of up to 63 characters.
                plans:
                    type: array
                    items:
                        type: string
                    description: |-
                        The allowed consumer plans. If omitted, no plan is required.
                         Limit: at most 16 entries of up to 63 characters.
            description: An authorization rule. A request matches the rule if it meets all of its conditions.
        AcquireLockRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                    description: 'Limit: 1 to 512 bytes.'
                lease:
                    type: string
                    description: The lease that holds the lock. One lease holds at most one permit of a lock.
                limit:
                    type: integer
                    description: |-
                        The number of holders that the lock allows. All contenders must agree on it.
                         Default: 1.
                         Limit: at most 1,000.
                    format: uint32
                value:
                    type: string
                    description: |-
                        Shown with the contender, such as the address of a leader.
                         Limit: at most 2,048 bytes.
                    format: bytes
                wait:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long to wait for the lock. Without it, the call does not wait.
                         Limit: at most 10m.
                stay_queued:
                    type: boolean
                    description: |-
                        Stays in the queue if the wait ends or the call is interrupted. The caller must then call again or
                         release the lock, because it can become the holder at any time.
        AcquireLockResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                acquired:
                    type: boolean
                    description: True if the lease holds the lock.
                token:
                    type: string
                    description: The fencing token, if the lease holds the lock.
                lock:
                    $ref: '#/components/schemas/Lock'
        AddMemberRequest:
            type: object
            properties:
                name:
                    type: string
                    description: The name of the new node, a DNS label.
                standby:
                    type: boolean
                    description: Adds the node as a standby, which replicates all data but does not vote.
                replaces:
                    type: string
                    description: The dead voter that the node replaces. It can be the same as `name`.
        AddMemberResponse:
            type: object
            properties:
                token:
                    type: string
                    description: |-
                        The secret join token, which is returned only once. Empty if the node has already joined and is
                         running.
                expires:
                    type: string
                    format: date-time
                replaced_replica:
                    type: string
                    description: The replica ID of the replaced node.
        AdoptRegionRequest:
            type: object
            properties:
                region:
                    type: string
                    description: The name or ID of the lost region.
                force:
                    type: boolean
                    description: Proceeds without a majority of the regions, or with a partial copy.
                dry_run:
                    type: boolean
                    description: Runs the checks and changes nothing.
        AdoptRegionResponse:
            type: object
            properties:
                progress:
                    $ref: '#/components/schemas/MoveProgress'
        AdoptRequest:
            type: object
            properties:
                placement:
                    $ref: '#/components/schemas/Placement'
                force:
                    type: boolean
                    description: Adopts the records even if the current home is still reachable.
        AdoptResponse:
            type: object
            properties:
                placement:
                    $ref: '#/components/schemas/Placement'
                from:
                    type: string
                    description: The name of the former home.
                records:
                    type: string
                    description: The number of records under the placement that the new home owns, as seen in this region.
                warnings:
                    type: array
                    items:
                        type: string
        AdvanceRevisionRequest:
            type: object
            properties:
                revision:
                    type: string
                    description: |-
                        The revision that the region has at least afterwards. It cannot be lowered again.
                         Limit: at most 2^52.
                options:
                    $ref: '#/components/schemas/WriteOptions'
                tenant:
                    type: string
                    description: The tenant of `namespace`.
                namespace:
                    type: string
                    description: |-
                        If this namespace survives the loss of its region, the revision of its group is raised instead.
                         Default: none, which raises that of the region.
        AdvanceRevisionResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
        AffectedRecords:
            type: object
            properties:
                home:
                    type: string
                    description: The region that wrote the records.
                region:
                    type: string
                    description: The region in which they are affected. Counts for a peer are estimates.
                kind:
                    type: string
                hidden:
                    type: string
                    description: The number of records that are no longer visible afterwards.
                retained:
                    type: string
                    description: The number of records that stay in force without further updates.
            description: AffectedRecords counts the records of one kind and home that a change affects in one region.
        Answer:
            type: object
            properties:
                status:
                    type: integer
                    description: |-
                        The HTTP status code.
                         Required.
                         Limit: 200 to 599.
                    format: uint32
                body:
                    type: string
                    description: |-
                        The response body.
                         Limit: at most 4 KiB.
                content_type:
                    type: string
                    description: |-
                        The value of the Content-Type header.
                         Default: `text/plain`.
                         Limit: at most 255 characters.
            description: A direct response, which the proxy sends without contacting a service.
        AnswerCounts:
            type: object
            properties:
                succeeded:
                    type: string
                    description: Responses with a status below 400.
                refused:
                    type: string
                    description: Responses with status 400 to 499.
                failed:
                    type: string
                    description: Responses with status 500 to 599.
            description: AnswerCounts counts the responses of proxies by HTTP status.
        ApiKey:
            type: object
            properties:
                header:
                    type: string
                    description: |-
                        The request header that carries the key. In `authorization`, the key follows the `Bearer`
                         scheme.
                         Default: `x-api-key`.
                         Limit: at most 128 characters.
            description: API key authentication. The key is removed from the request before it is forwarded.
        ApplyResourcesRequest:
            type: object
            properties:
                documents:
                    type: array
                    items:
                        $ref: '#/components/schemas/Document'
                    description: |-
                        The documents. Each must refer to a different record. CheckResources determines how many fit in
                         one transaction.
                options:
                    $ref: '#/components/schemas/WriteOptions'
                at_once:
                    type: boolean
                    description: Writes policies immediately, ignoring their `rollout` field.
        ApplyResourcesResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                rolling_out:
                    type: array
                    items:
                        type: integer
                        format: uint32
                    description: The indexes of the documents that started a rollout.
        ApplySet:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant of the set, which must exist.
                         Default: `default`.
                namespace:
                    type: string
                    description: |-
                        The namespace of the set, which need not exist.
                         Default: `default`.
                name:
                    type: string
                    description: |-
                        The name of the set.
                         Limit: a DNS label of at most 63 characters.
            description: ApplySet identifies a set. Its members can be in any tenant and namespace.
        ApplySetMember:
            type: object
            properties:
                kind:
                    type: string
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
            description: ApplySetMember identifies a resource as in GetResource, or an instance by the name `SERVICE/ID`.
        ApplyStep:
            type: object
            properties:
                documents:
                    type: array
                    items:
                        type: integer
                        format: uint32
                    description: Indexes into the documents of the request.
                transaction:
                    type: boolean
                    description: |-
                        If true, the step is one call to ApplyResources. If false, it is a single document that must be
                         written with the method for its kind, because it cannot be part of a transaction or its home
                         runs an earlier version.
                await:
                    type: boolean
                    description: |-
                        True if the step writes policies in another region that protect documents of later steps.
                         Before the next step, read with the step's session token to ensure that this region has
                         imported them.
            description: ApplyStep is one write.
        AuditEntry:
            type: object
            properties:
                sequence:
                    type: string
                    description: The position in the node's log. It is shown only to callers with a region-wide permission.
                time:
                    type: string
                    description: When the call ended. It increases with each entry of a node.
                    format: date-time
                node:
                    type: string
                actor:
                    type: string
                    description: The name of the caller. Empty if the caller was not authenticated.
                accessor:
                    type: string
                    description: The public part of the caller's token.
                client:
                    type: string
                    description: The address of the client's connection.
                origin:
                    type: string
                    description: The region that forwarded the call.
                protocol:
                    type: string
                    description: 'How the call arrived: `grpc`, `http`, `vault`, `etcd`, `consul`, `federation` or `socket`.'
                method:
                    type: string
                    description: The service and method, such as `ConfigService/PutConfig`.
                verb:
                    type: string
                kind:
                    type: string
                tenant:
                    type: string
                tenant_uid:
                    type: string
                    description: The ID of the tenant whose administrators can read the entry.
                namespace:
                    type: string
                names:
                    type: array
                    items:
                        type: string
                decision:
                    type: string
                    description: '`allowed` or `denied`.'
                outcome:
                    type: string
                    description: '`ok`, `started` for a stream that was opened, or an error kind.'
                reason:
                    type: string
                    description: Why the call was denied, or a remark about its outcome.
                revision:
                    type: string
                    description: The revision of a write.
                home:
                    type: string
                    description: The region that the write was forwarded to. `revision` refers to that region.
                request_id:
                    type: string
                dropped:
                    type: string
                    description: The number of calls that this entry summarizes because they were not recorded individually.
                clock:
                    type: string
                    description: The node's clock, if it was set back and is more than a second behind `time`.
                    format: date-time
                hash:
                    type: string
                    description: |-
                        The hash that links the entry to the previous one. It is shown only to callers with a
                         region-wide permission.
            description: AuditEntry describes one call, or the part of it that has one verb, kind, tenant and namespace.
        AuditLogReport:
            type: object
            properties:
                node:
                    type: string
                signer:
                    type: string
                    description: The public key that signs the log's head, in hexadecimal.
                files:
                    type: integer
                    format: uint32
                entries:
                    type: string
                first:
                    type: string
                    description: The sequence number of the oldest entry that retention has kept.
                signed:
                    type: string
                    description: The sequence number of the newest entry that the signed head covers.
                anchored:
                    type: string
                    description: The sequence number of the newest entry that the head in the replicated store covers.
                problems:
                    type: array
                    items:
                        $ref: '#/components/schemas/AuditProblem'
                    description: The first 100 problems. Empty if the log is intact.
            description: AuditLogReport is the result of verifying the log of one node.
        AuditProblem:
            type: object
            properties:
                file:
                    type: string
                    description: The name of a file in the audit directory, and a line in it, if the problem has a location.
                line:
                    type: string
                sequence:
                    type: string
                    description: The sequence number of the first affected entry.
                message:
                    type: string
            description: AuditProblem describes damage to a log.
        AuditWarning:
            type: object
            properties:
                node:
                    type: string
                message:
                    type: string
            description: AuditWarning describes a node whose log is unavailable or at risk.
        Authority:
            type: object
            properties:
                id:
                    type: string
                    description: A hash of the public key.
                state:
                    type: integer
                    format: enum
                since:
                    type: string
                    description: The time at which it entered the state.
                    format: date-time
                trust_domain:
                    type: string
                not_before:
                    type: string
                    format: date-time
                not_after:
                    type: string
                    description: The earliest expiry time in its chain.
                    format: date-time
                external:
                    type: boolean
                    description: True for an intermediate that another CA has signed.
                issuer:
                    type: string
                    description: The subject of the issuing certificate.
                trusted_until:
                    type: string
                    description: For a retired certificate, the time at which it is no longer trusted.
                    format: date-time
            description: Authority describes one CA certificate.
        Backend:
            type: object
            properties:
                service:
                    type: string
                    description: |-
                        The name of the service. Must be set unless `status` is.
                         Limit: at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace of the service.
                         Default: the namespace of the route.
                         Limit: at most 63 characters.
                port:
                    type: string
                    description: |-
                        The named port of the service.
                         Default: the default port.
                         Limit: at most 63 characters.
                weight:
                    type: integer
                    description: |-
                        The share of requests, relative to the sum of all weights. `0` sends no requests, but at least
                         one backend must have a positive weight.
                         Default: `1`.
                         Limit: at most 1,000,000.
                    format: uint32
                region:
                    type: string
                    description: |-
                        Uses only the instances in this region.
                         Default: the nearest region with healthy instances.
                         Limit: at most 63 characters.
                status:
                    type: integer
                    description: |-
                        Responds to this share of the requests with a status, instead of forwarding them to a service. In a
                         listener's `forward`, the share of the connections is closed.
                         Limit: 400 to 599.
                    format: uint32
                request_headers:
                    allOf:
                        - $ref: '#/components/schemas/BackendHeaders'
                    description: Changes to the headers of the requests that this backend receives.
                response_headers:
                    allOf:
                        - $ref: '#/components/schemas/BackendHeaders'
                    description: Changes to the headers of this backend's responses.
                connection:
                    allOf:
                        - $ref: '#/components/schemas/BackendConnection'
                    description: |-
                        How the proxies connect to the instances.
                         Default: as the definition of the service says.
            description: A service that receives a weighted share of a route's requests.
        BackendConnection:
            type: object
            properties:
                protocol:
                    type: string
                    description: |-
                        The protocol, which replaces that of the service's port. Not valid in a listener's `forward`.
                         Default: the protocol of the port.
                         Limit: `http`, `http2` or `grpc`.
                tls:
                    allOf:
                        - $ref: '#/components/schemas/ConnectionTLS'
                    description: |-
                        Enables TLS to the instances. It never replaces the `tls` of the service's definition.
                         Default: the `tls` of the service.
                timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long an attempt to connect can take, including the TLS handshake. Not valid in a listener's
                         `forward`.
                         Default: `2s`.
                         Limit: 1ms to 1h.
            description: The settings with which one route or listener connects to a service.
        BackendHeaders:
            type: object
            properties:
                remove:
                    type: array
                    items:
                        type: string
                    description: |-
                        The names of the headers to remove.
                         Limit: at most 64 entries.
                set:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Headers to set. Each replaces all existing values of that header.
                         Limit: at most 64 entries; names up to 128 bytes, values up to 4,096 bytes.
                add:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Headers to append after any existing values.
                         Limit: at most 64 entries; names up to 128 bytes, values up to 4,096 bytes.
            description: Changes to headers that apply to one backend of a route.
        BackendTLS:
            type: object
            properties:
                ca:
                    type: string
                    description: |-
                        The CA certificates, in PEM format, that must have signed the instance's certificate, or
                         `system` for the CAs that the connecting host trusts. Private keys are rejected.
                         Default: `system`.
                         Limit: at most 64 KiB.
                name:
                    type: string
                    description: |-
                        The DNS name or IP address for which the certificate must be valid. With the default of a service,
                         an instance with a host name can also have a certificate for that name.
                         Default: for a service, its name (`web`, or `web.prod` in the namespace `prod`); for a check,
                         `host` or the address of the instance.
                         Limit: at most 253 characters.
                sni:
                    type: string
                    description: |-
                        The server name sent in the TLS handshake (SNI).
                         Default: the value of `name`, unless that is an IP address.
                         Limit: at most 253 characters.
                certificate:
                    type: string
                    description: |-
                        The absolute path of a client certificate in PEM format on the host of each proxy. Requires
                         `key`. Not valid in a health check.
                         Limit: at most 1,024 characters.
                key:
                    type: string
                    description: |-
                        The absolute path of the client certificate's private key on the host of each proxy. Requires
                         `certificate`.
                         Limit: at most 1,024 characters.
                insecure_skip_verify:
                    type: boolean
                    description: |-
                        Accepts any certificate, which allows an attacker on the network path to read and modify the
                         traffic. Cannot be combined with `ca` or `name`.
                         Default: `false`.
            description: TLS settings for connections to instances.
        BackupSchedule:
            type: object
            properties:
                name:
                    type: string
                    description: |-
                        The name of the schedule.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                to:
                    type: string
                    description: |-
                        The destination: the absolute path of a directory that every node can access, or
                         `s3://BUCKET/PREFIX`. The S3 endpoint and credentials are configured on each node.
                         Required.
                         Limit: at most 512 bytes.
                every:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The interval between full backups.
                         Default: `24h`.
                         Limit: 1s to 744h (31 days).
                changes_every:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The interval between incremental backups. `0s` disables them. A schedule can retain at most
                         200,000 incremental files, calculated as `every` / `changes_every` × `keep`.
                         Default: `1m`.
                         Limit: 0s, or 1s to 1h.
                keep:
                    type: integer
                    description: |-
                        The number of full backups to retain, together with their incremental backups.
                         Default: `7`.
                         Limit: 1 to 1,000.
                    format: uint32
                recipients:
                    type: array
                    items:
                        type: string
                    description: |-
                        Public keys in age format (`age1...`). If set, only the corresponding private keys can
                         decrypt the backups.
                         Default: backups are encrypted for the `secrets.key` or KMS key of the region.
                         Limit: at most 32 entries.
                profile:
                    type: string
                    description: |-
                        The profile to use from the credentials file of each node. Only valid for S3.
                         Default: `default`.
                         Limit: at most 63 bytes.
                paused:
                    type: boolean
                    description: |-
                        Suspends the schedule, so that no backups are written or deleted.
                         Default: `false`.
                plaintext:
                    type: boolean
                    description: |-
                        Writes unencrypted backups. A region without `secrets.key` or a KMS requires either this or
                         `recipients`.
                         Default: `false`.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
            description: |-
                A backup schedule makes the leader back up the entire region periodically. It does not belong to
                 a tenant and is never replicated to other regions.
        BackupStatus:
            type: object
            properties:
                last:
                    type: string
                    description: |-
                        The start time of the last backup that a client received completely. Absent if there is none.
                         The server cannot tell whether the client saved it.
                    format: date-time
                size:
                    type: string
                took:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                failures:
                    type: string
                    description: The number of backups that started but did not complete.
                failed:
                    type: string
                    description: The start time of the last failed backup.
                    format: date-time
                failure:
                    type: string
                    description: The error of the last failed backup.
            description: BackupStatus describes the backups that the responding node has streamed since it started.
        Balance:
            type: object
            properties:
                policy:
                    type: integer
                    description: |-
                        The load balancing algorithm.
                         Default: `round_robin`, or `ring_hash` if `hash` is set.
                    format: enum
                hash:
                    allOf:
                        - $ref: '#/components/schemas/Hash'
                    description: Enables session affinity. Only valid with `ring_hash` and `maglev`, or without `policy`.
                slow_start:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The period over which a new instance ramps up to its full share of traffic. Only valid with
                         `round_robin` and `least_request`.
                         Default: no slow start.
                         Limit: 1s to 1h.
                zone_aware:
                    type: boolean
                    description: |-
                        Prefers instances in the proxy's own zone. Traffic spills over to the other zones of the region
                         as those instances become unhealthy.
                         Default: `false`.
            description: Load balancing across the instances of a service.
        Bandwidth:
            type: object
            properties:
                upload:
                    type: integer
                    description: |-
                        The rate for request bodies, in bytes per second.
                         Default: unlimited.
                         Limit: at least 1,024.
                    format: uint32
                download:
                    type: integer
                    description: |-
                        The rate for response bodies, in bytes per second.
                         Default: unlimited.
                         Limit: at least 1,024.
                    format: uint32
                key:
                    type: array
                    items:
                        type: string
                    description: |-
                        The request attributes that select an allowance: `tenant` and `route`.
                         Default: one allowance for all requests.
                         Limit: at most 2 entries of up to 128 characters.
            description: |-
                A limit on the transfer rate of bodies, enforced by each proxy separately. At least one of
                 `upload` and `download` must be set. Values are rounded down to whole KiB.
        BasicAuth:
            type: object
            properties:
                realm:
                    type: string
                    description: |-
                        The realm, under which browsers store the password. It must be ASCII without quotes or
                         backslashes.
                         Default: the name of the policy.
                         Limit: at most 128 characters.
                user_set:
                    type: string
                    description: |-
                        Accepts only the consumers whose `username` is `SET:NAME`, under the user name `NAME`.
                         Default: the consumers whose user name has no colon.
                         Limit: a DNS label of at most 63 characters.
            description: HTTP basic authentication (RFC 7617).
        BatchCheckAccessRequest:
            type: object
            properties:
                checks:
                    type: array
                    items:
                        $ref: '#/components/schemas/AccessCheck'
                    description: 'Limit: at most 256.'
        BatchCheckAccessResponse:
            type: object
            properties:
                allowed:
                    type: array
                    items:
                        type: boolean
                    description: One decision for each of `checks`, in the same order.
                partial:
                    type: array
                    items:
                        $ref: '#/components/schemas/PartialAccess'
                    description: The checks without a name that are not allowed for all names, but for some.
        Binding:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant in which the roles are granted, or `*` for a region-wide binding, which belongs to no
                         tenant and applies to all of them.
                         Default: `default`.
                         Limit: at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the binding.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                description:
                    type: string
                    description: |-
                        A free-form description.
                         Limit: at most 1,024 bytes.
                namespaces:
                    type: array
                    items:
                        type: string
                    description: |-
                        The namespaces in which the roles are granted. Not valid in a region-wide binding.
                         Default: the whole tenant.
                         Limit: at most 64 entries.
                roles:
                    type: array
                    items:
                        type: string
                    description: |-
                        The roles to grant. Each is a built-in role, a role of the tenant, or else a region-wide role.
                         A binding requires `roles`, `services` or both.
                         Limit: at most 16 entries.
                subjects:
                    type: array
                    items:
                        $ref: '#/components/schemas/Subject'
                    description: |-
                        The callers that receive the roles.
                         Required.
                         Limit: at most 256 entries.
                services:
                    type: array
                    items:
                        type: string
                    description: |-
                        The services as which the subjects can run in the mesh. They can obtain the workload certificates
                         of these services, run their sidecars and register their instances.
                         Limit: at most 16 entries.
                regions:
                    type: array
                    items:
                        type: string
                    description: |-
                        The peer regions in which the binding also applies, by name or ID. Its subjects must be tokens,
                         and its roles must be built in or name the same regions. Not valid in a region-wide binding.
                         Limit: at most 64 entries.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
            description: |-
                A binding grants roles to subjects within a tenant. Its writer must have every permission that it
                 grants. A binding stays in its region unless it names other `regions`.
        BodyChange:
            type: object
            properties:
                drop:
                    type: array
                    items:
                        type: string
                    description: |-
                        The paths of the fields to remove.
                         Limit: at most 64 entries.
                rename:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Maps the path of a field to its new name. The field stays in the same object.
                         Limit: at most 64 entries.
                pick:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Replaces the body with an object that has only these keys. Each value is the path of the field
                         to copy.
                         Limit: at most 64 entries.
            description: |-
                Changes to the fields of a JSON body of up to 1 MiB, applied in the order `drop`, `rename`,
                 `pick`. A field is identified by its path from the root, such as `account.name`. Escape a dot or
                 backslash in a name with a backslash. A path that crosses an array applies to each element.
        Bounds:
            type: object
            properties:
                connections:
                    type: integer
                    description: |-
                        The maximum number of connections.
                         Default: `65536`.
                         Limit: at least 1.
                    format: uint32
                pending:
                    type: integer
                    description: |-
                        The maximum number of requests that wait for a connection.
                         Default: `65536`.
                         Limit: at least 1.
                    format: uint32
                requests:
                    type: integer
                    description: |-
                        The maximum number of requests in flight.
                         Default: `65536`.
                         Limit: at least 1.
                    format: uint32
                per_instance:
                    type: integer
                    description: |-
                        The maximum number of requests and TCP connections in flight to one instance. Requires the
                         built-in proxy.
                         Default: unlimited.
                         Limit: at least 1.
                    format: uint32
                queue_timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long requests and TCP connections above `per_instance`, `requests` or `connections` wait for
                         the first instance with room. At most `pending` wait. `0s` disables the queue. Requires the
                         built-in proxy.
                         Default: `0s`.
                         Limit: 0s, or 1ms to 1h.
            description: |-
                Concurrency limits, which each proxy applies to all instances of the service together. Requests
                 beyond a limit are rejected with status 503, immediately unless `queue_timeout` is set.
        Breaker:
            type: object
            properties:
                failures:
                    type: integer
                    description: |-
                        The number of consecutive failures that opens the breaker.
                         Default: `5`, or disabled if `ratio` is set.
                         Limit: at most 10,000.
                    format: uint32
                ratio:
                    type: integer
                    description: |-
                        The percentage of failed requests within one second that opens the breaker.
                         Default: disabled.
                         Limit: at most 100.
                    format: uint32
                min_requests:
                    type: integer
                    description: |-
                        The minimum number of requests within the second for `ratio` to apply. Requires `ratio`.
                         Default: `20`.
                         Limit: at most 1,000,000.
                    format: uint32
                recovery:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long the breaker stays open.
                         Default: `10s`.
                         Limit: 1s to 1h.
                probe:
                    type: integer
                    description: |-
                        How traffic is restored.
                         Default: all traffic resumes after `recovery`.
                    format: enum
                half_open:
                    type: integer
                    description: |-
                        Not supported, because proxies cannot count the requests of a half-open breaker. Use
                         `probe: gradual` instead.
                         Limit: must not be set.
                    format: uint32
            description: |-
                A circuit breaker, which stops traffic to failing instances. It can eject all instances; requests
                 then fail over to another region or receive status 503. Each proxy counts failures separately for
                 each instance. A failure is a response with status 500 to 599 (or the equivalent gRPC status), a
                 broken connection or a timeout.
        Cache:
            type: object
            properties:
                enabled:
                    type: boolean
                    description: |-
                        Enables the cache.
                         Default: `false`.
                ttl:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long a response is cached if its Cache-Control and Expires headers state no lifetime.
                         Default: such a response is not cached.
                         Limit: 1s to 8760h (1 year).
                statuses:
                    type: array
                    items:
                        type: integer
                        format: uint32
                    description: |-
                        The response statuses to which `ttl` applies.
                         Default: `[200, 301, 302]`.
                         Limit: at most 16 entries.
                bypass_headers:
                    type: array
                    items:
                        type: string
                    description: |-
                        Requests with any of these headers bypass the cache, as do those with `authorization`.
                         Limit: at most 16 entries of up to 128 characters.
            description: |-
                A cache of responses to GET and HEAD requests. It follows the Cache-Control and Vary headers, and
                 never stores a response that sets a cookie.
        CapacitySummary:
            type: object
            properties:
                service:
                    type: string
                zones:
                    type: array
                    items:
                        $ref: '#/components/schemas/ZoneCapacity'
            description: |-
                CapacitySummary counts the instances of a service in one region. It is the value of a summary
                 record, which channels of the class `summaries` carry to regions that do not import the
                 instances.
        Certificate:
            type: object
            properties:
                use:
                    type: string
                    description: One of `server` (`tls.cert`), `client-ca` (`tls.client-ca`), `identity-ca` and `workload-ca`.
                not_after:
                    type: string
                    format: date-time
                ends_soon:
                    type: boolean
                    description: True if less than 30 days and less than a third of the certificate's lifetime remain.
                problem:
                    type: string
                    description: The reason why the replacement files are not in use. Empty if no replacement is pending.
            description: Certificate describes the expiry of a certificate.
        Channel:
            type: object
            properties:
                id:
                    type: integer
                    format: uint32
                name:
                    type: string
                class:
                    type: string
                    description: One of `control`, `config`, `services`, `endpoints` and `summaries`.
                projection:
                    type: string
                    description: Either `full` or `summary`.
                generation:
                    type: string
                selector:
                    type: array
                    items:
                        $ref: '#/components/schemas/Term'
                audience:
                    type: array
                    items:
                        type: string
                    description: |-
                        The names or IDs of the regions that may import the channel. If empty, every peer may import
                         it.
        ChannelPosition:
            type: object
            properties:
                class:
                    type: string
                name:
                    type: string
                incarnation:
                    type: string
                sequence:
                    type: string
            description: ChannelPosition is the position up to which a channel of another region has been imported.
        ChannelStatus:
            type: object
            properties:
                region:
                    type: string
                    description: The region that exports the channel.
                region_id:
                    type: string
                own:
                    type: boolean
                    description: True if this region exports the channel.
                channel:
                    $ref: '#/components/schemas/Channel'
                incarnation:
                    type: string
                sequence:
                    type: string
                chain:
                    type: string
                digest:
                    type: string
                records:
                    type: string
                revision:
                    type: string
                log_from:
                    type: string
                    description: The first sequence number that the local log still contains.
                log_bytes:
                    type: string
                quarantined:
                    type: string
                resyncing:
                    type: boolean
                walking:
                    type: boolean
                    description: True while a backfill or remap is in progress.
                via:
                    type: string
                    description: For an imported channel, the region through which it is received.
                head_sequence:
                    type: string
                    description: For an imported channel, the latest known sequence number at its source.
                age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: For an imported channel, the age of the local copy.
                withdrawn:
                    type: boolean
                    description: |-
                        True if the source region has stopped offering the channel to this region. The records imported
                         from it have been removed.
        Check:
            type: object
            properties:
                id:
                    type: string
                    description: |-
                        The ID of the check, unique within the instance.
                         Default: the name of the type, such as `http`.
                         Limit: a DNS label of at most 63 characters.
                type:
                    type: integer
                    description: |-
                        The type of check.
                         Required.
                    format: enum
                path:
                    type: string
                    description: |-
                        For `http` and `https` checks, the request path. For `grpc` checks, the service name to query.
                         Not valid for other types.
                         Default: `/` for `http` and `https`.
                         Limit: at most 1,024 characters.
                port:
                    type: integer
                    description: |-
                        The port to probe.
                         Default: the default port of the instance.
                         Limit: at most 65535.
                    format: uint32
                interval:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The time between probes.
                         Default: `2s`.
                         Limit: 100ms to 1h; with `consul`, 1ns to 100 years.
                timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The timeout of each probe. It can exceed `interval`.
                         Default: `1s`, or `interval` if that is shorter, but at least `100ms`.
                         Limit: 1ms to 1h; with `consul`, 1ns to 100 years.
                rise:
                    type: integer
                    description: |-
                        The number of consecutive successes after which the check is passing.
                         Default: `1`.
                         Limit: 1 to 100.
                    format: uint32
                fall:
                    type: integer
                    description: |-
                        The number of consecutive failures after which the check is critical.
                         Default: `3`.
                         Limit: 1 to 100.
                    format: uint32
                ttl:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The time without a heartbeat after which the check is critical. Only valid for `ttl` checks.
                         Default: `15s`.
                         Limit: 1s to 24h; with `consul`, 1ns to 100 years.
                host:
                    type: string
                    description: |-
                        The Host header. Only valid for `http` and `https` checks.
                         Default: the address of the instance.
                         Limit: at most 253 characters.
                tls:
                    allOf:
                        - $ref: '#/components/schemas/BackendTLS'
                    description: |-
                        Certificate verification for `https` and `tls` checks. For `grpc` and `h2ping` checks, it also
                         enables TLS; write `tls: {}` to use the defaults. The `tls` settings of the service
                         definition take precedence, unless the check probes another address than that of the instance.
                         If neither applies, the certificate is verified against the system CAs of the server. Checks do
                         not support client certificates.
                udp:
                    allOf:
                        - $ref: '#/components/schemas/UDPProbe'
                    description: The datagram to send and the expected reply. Only valid for `udp` checks.
                address:
                    type: string
                    description: |-
                        The IP address or host name to probe.
                         Default: the address of the instance.
                         Limit: at most 253 characters.
                method:
                    type: string
                    description: |-
                        The request method. Only valid for `http` and `https` checks.
                         Default: `GET`.
                         Limit: at most 32 characters.
                headers:
                    type: array
                    items:
                        $ref: '#/components/schemas/CheckHeader'
                    description: |-
                        Additional request headers. Everyone who can read the instance can read them. Only valid for `http`
                         and `https` checks.
                         Limit: at most 32 entries, and 8 KiB in total.
                body:
                    type: string
                    description: |-
                        The request body. Only valid for `http` and `https` checks.
                         Limit: at most 8 KiB.
                follow_redirects:
                    type: boolean
                    description: |-
                        Follows up to 10 redirects. Only valid for `http` and `https` checks.
                         Default: `false`.
                warn:
                    type: integer
                    description: |-
                        The number of consecutive failures after which the check is warning, until `fall` is reached.
                         Default: the check goes from passing to critical.
                         Limit: less than `fall`.
                    format: uint32
                alias:
                    allOf:
                        - $ref: '#/components/schemas/CheckAlias'
                    description: The instance to follow. Required for `alias` checks, and not valid for other types.
                consul:
                    allOf:
                        - $ref: '#/components/schemas/ConsulCheck'
                    description: The parts of a registration through the Consul API that have no native field.
                expect_status:
                    type: array
                    items:
                        type: string
                    description: |-
                        The response statuses that count as success: codes such as `204`, or ranges such as `200-399`.
                         Only valid for `http` and `https` checks.
                         Default: 200 to 299.
                         Limit: at most 16 entries.
                expect_body:
                    type: string
                    description: |-
                        Text that the first 64 KiB of the response body must contain. Only valid for `http` and `https`
                         checks.
                         Limit: at most 1,024 bytes.
            description: |-
                A health check of an instance. `ttl`, `alias` and `external` checks send no probe, and support none
                 of the fields that describe one.
        CheckAccessRequest:
            type: object
            properties:
                tenant:
                    type: string
                    description: The tenant of the request, and of a token in `subjects`.
                namespace:
                    type: string
                    description: The namespace of the request. Ignored for kinds that are not in a namespace.
                verb:
                    type: string
                kind:
                    type: string
                name:
                    type: string
                    description: |-
                        The name of the resource, or the prefix for `list` and `watch`. A name that ends in `*` is a
                         prefix for every verb. Empty for all names.
                subjects:
                    type: array
                    items:
                        $ref: '#/components/schemas/Subject'
                    description: |-
                        The subjects to check, as if one caller matched all of them. Requires permission to list the
                         bindings of the tenant. Empty to check the caller.
        CheckAccessResponse:
            type: object
            properties:
                allowed:
                    type: boolean
                reason:
                    type: string
                    description: The binding that allows the request, or the missing permission.
                grant:
                    allOf:
                        - $ref: '#/components/schemas/RoleGrant'
                    description: The binding and the role that allow the request. Not set if it is denied.
        CheckAlias:
            type: object
            properties:
                service:
                    type: string
                    description: |-
                        The service of the instance.
                         Default: the instance with this ID in any service, which requires an ID of the form `ID@NODE`.
                         Limit: a DNS label of at most 63 characters.
                instance:
                    type: string
                    description: |-
                        The ID of the instance.
                         Required.
                         Limit: at most 128 characters.
            description: |-
                The instance whose health an alias check follows. It is in the same namespace and region. The check is
                 critical while the instance does not exist.
        CheckHeader:
            type: object
            properties:
                name:
                    type: string
                    description: |-
                        The name of the header.
                         Required.
                         Limit: at most 256 characters.
                value:
                    type: string
                    description: |-
                        The value of the header.
                         Limit: at most 8 KiB.
            description: A header of the request that an HTTP check sends. A name can appear more than once.
        CheckIntentionRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                source:
                    type: string
                    description: |-
                        The caller, written like the source of an intention, but without `*`. Its region defaults to this
                         one. Empty for a caller without a certificate.
                destination:
                    type: string
                port:
                    type: string
                    description: The named port of the destination.
                method:
                    type: string
                    description: 'Default: `POST` for gRPC, and otherwise `GET`.'
                path:
                    type: string
                    description: 'Default: `/`.'
                headers:
                    type: object
                    additionalProperties:
                        type: string
                read:
                    $ref: '#/components/schemas/ReadOptions'
        CheckIntentionResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                allowed:
                    type: boolean
                intention:
                    allOf:
                        - $ref: '#/components/schemas/Intention'
                    description: The intention that decided. Absent if none did.
                reason:
                    type: string
                    description: A human-readable explanation of the decision.
                policy:
                    type: string
                    description: The name of the mesh policy that decided, if one did.
                audited:
                    type: boolean
                    description: True if the call is allowed, but logged by `audit`.
                mtls:
                    type: integer
                    description: The mode of the destination.
                    format: enum
                warnings:
                    type: array
                    items:
                        type: string
                    description: What else affects the call, such as instances that have no sidecar to enforce the decision.
                unreachable:
                    type: boolean
                    description: |-
                        True if the destination allows the call, but the proxy of the caller cannot send it, because the
                         caller belongs to another tenant. Only a direct connection with its certificate succeeds.
        CheckResourcesRequest:
            type: object
            properties:
                documents:
                    type: array
                    items:
                        $ref: '#/components/schemas/Document'
                    description: The documents. Each must refer to a different record.
                at_once:
                    type: boolean
                    description: Validates policies as if they were written immediately, ignoring their `rollout` field.
        CheckResourcesResponse:
            type: object
            properties:
                results:
                    type: array
                    items:
                        $ref: '#/components/schemas/DocumentCheck'
                    description: One result for each document, in request order.
                steps:
                    type: array
                    items:
                        $ref: '#/components/schemas/ApplyStep'
                    description: 'The writes in a safe order: policies precede the resources that they protect.'
        CheckStatus:
            type: object
            properties:
                check_id:
                    type: string
                    description: The ID of the check.
                health:
                    type: integer
                    description: The status of the check.
                    format: enum
                output:
                    type: string
                    description: The human-readable result of the probe, truncated to 4,096 bytes.
                since:
                    type: string
                    description: |-
                        The time of the transition, according to the clock of the node that observed it. For display
                         only.
                    format: date-time
                node:
                    type: string
                    description: The node that observed the transition.
                failing_addresses:
                    type: array
                    items:
                        type: string
                    description: For an instance with a host name, the IP addresses that fail the check while another one passes.
            description: The latest status transition of a check. It is written only when the health changes.
        ClientCertificates:
            type: object
            properties:
                ca:
                    type: string
                    description: |-
                        The CA certificates, in PEM format, that client certificates must chain to.
                         Required.
                         Limit: at most 64 KiB.
                optional:
                    type: boolean
                    description: |-
                        Also accepts clients that present no certificate. An invalid certificate is still rejected.
                         Default: `false`.
                accept_invalid:
                    type: boolean
                    description: |-
                        Also accepts clients whose certificate is not valid, and treats them as if they had none. Envoy
                         responds to them with status 403 on hosts whose policies could read the certificate. Requires
                         `optional`.
                         Default: `false`.
            description: Validation of client certificates.
        Collector:
            type: object
            properties:
                service:
                    type: string
                    description: |-
                        The name of the service, in the policy's namespace.
                         Limit: at most 63 characters.
                port:
                    type: string
                    description: |-
                        The named port of the service.
                         Default: the default port.
                         Limit: at most 63 characters.
            description: A service that accepts OTLP over gRPC.
        CompactKeysRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                revision:
                    type: string
                    description: The oldest revision that stays readable.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        CompactKeysResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
        CompactRequest:
            type: object
            properties:
                revision:
                    type: string
        CompactResponse:
            type: object
            properties:
                compacted_revision:
                    type: string
        Compare:
            type: object
            properties:
                name:
                    type: string
                target:
                    type: integer
                    format: enum
                operator:
                    type: integer
                    format: enum
                number:
                    type: string
                    description: The operand for the revision, version and lock targets. Not valid with the target `value`.
                value:
                    type: string
                    description: The operand for the target `value`. Not valid with other targets.
                    format: bytes
            description: Compare is a condition on a config entry in a transaction.
        Compress:
            type: object
            properties:
                with:
                    type: array
                    items:
                        type: integer
                        format: enum
                    description: |-
                        The algorithms in order of preference. The first one that the client accepts is used. Responses
                         of unknown length skip `zstd`, which would delay streaming. Must be set when the target is a
                         tenant or a namespace.
                         Limit: at most 3 entries, without duplicates.
                min_size:
                    type: integer
                    description: |-
                        The minimum size of a response to compress, in bytes. Responses of unknown length are always
                         compressed.
                         Default: `1024`.
                         Limit: at most 1 GiB.
                    format: uint32
                types:
                    type: array
                    items:
                        type: string
                    description: |-
                        The content types to compress, such as `text/html`, `text/*`, `application/*+json` or `*/*`.
                         Default: text, JSON, XML, JavaScript and SVG.
                         Limit: at most 64 entries.
            description: Compression of responses for clients that support it.
        Config:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the entry, as segments separated by `/`. It must be valid UTF-8 without control
                         characters, and no segment can be empty, `.` or `..`.
                         Required.
                         Limit: at most 512 bytes.
                value:
                    type: string
                    description: |-
                        The content, which must be valid UTF-8. Documents for `supercluster apply` contain it as a
                         string; the HTTP API encodes it in base64.
                         Limit: at most 1 MiB.
                    format: bytes
                format:
                    type: integer
                    description: |-
                        The format of the value.
                         Default: `text`.
                    format: enum
                digest:
                    type: string
                    description: |-
                        The SHA-256 hash of the canonical form, in hexadecimal. Equivalent values have the same digest
                         regardless of formatting.
                         Output only.
                author:
                    type: string
                    description: |-
                        The principal that wrote this version.
                         Output only.
                time:
                    type: string
                    description: |-
                        The time at which this version was written.
                         Output only.
                    format: date-time
                message:
                    type: string
                    description: |-
                        The change message of this version.
                         Output only.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
            description: |-
                A config entry stores application configuration under a hierarchical name. The value is validated
                 against its format and any matching schemas, and is stored byte for byte.
        ConfigVersion:
            type: object
            properties:
                config:
                    $ref: '#/components/schemas/Config'
                deleted:
                    type: boolean
                    description: The version records a deletion.
            description: ConfigVersion is a retained version of a config entry.
        ConfirmDiscoveryRemovalsRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
        ConfirmDiscoveryRemovalsResponse:
            type: object
            properties:
                removed:
                    type: integer
                    description: The number of instances that are removed.
                    format: uint32
        ConnectionLimit:
            type: object
            properties:
                max:
                    type: integer
                    description: |-
                        The maximum number that can be open. Further requests are rejected.
                         Required.
                         Limit: 1 to 1,000,000.
                    format: uint32
                key:
                    type: array
                    items:
                        type: string
                    description: |-
                        The request attributes that select a counter: `tenant`, `route`, `client` and `consumer`.
                         Default: one counter for all requests.
                         Limit: at most 4 entries of up to 128 characters.
                queue:
                    type: integer
                    description: |-
                        The number of requests above `max` that wait at each proxy for each counter, first in, first
                         out. Requires the built-in proxy; Envoy rejects them at once.
                         Default: `0`.
                         Limit: at most 1,000,000.
                    format: uint32
                queue_timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long a request waits in the queue before it is rejected. Requires `queue`.
                         Default: `1m`.
                         Limit: 1ms to 1h.
                status:
                    type: integer
                    description: |-
                        The status of the response to a rejected request. The most specific policy that sets it decides for
                         all connection limits.
                         Default: `429`.
                         Limit: 429 or 503.
                    format: uint32
            description: |-
                A limit on the WebSockets, streams and in-flight requests that are open at the same time across
                 all proxies in a region. Idle connections are not counted.
        ConnectionTLS:
            type: object
            properties:
                ca:
                    type: string
                    description: |-
                        The CA certificates, in PEM format, that must have signed the instance's certificate, or
                         `system` for the CAs that the proxy's host trusts.
                         Default: `system`.
                         Limit: at most 64 KiB.
                sni:
                    type: string
                    description: |-
                        The server name sent in the TLS handshake (SNI). Must be set unless `insecure_skip_verify` is.
                         Limit: at most 253 characters.
                names:
                    type: array
                    items:
                        type: string
                    description: |-
                        DNS names, IP addresses and URIs, such as SPIFFE IDs. The certificate must be valid for at least
                         one of them.
                         Default: the value of `sni`.
                         Limit: at most 16 entries of up to 253 characters.
                insecure_skip_verify:
                    type: boolean
                    description: |-
                        Accepts any certificate, so anyone between the proxy and an instance can read and modify the traffic.
                         Cannot be combined with `ca` or `names`.
                         Default: `false`.
                certificate:
                    type: string
                    description: |-
                        The client certificate to present, which must be among the gateway's `backend_certificates`. Otherwise
                         none is presented.
                         Default: the gateway's `backend_certificate`.
                         Limit: at most 63 characters.
                through_sidecars:
                    type: boolean
                    description: |-
                        Also uses this TLS for instances with sidecars, inside the mutual TLS of the mesh. The port of the
                         service must have the protocol `tcp`. Requires the built-in proxy: Envoy does not call those
                         instances.
                         Default: `false`.
            description: How a proxy verifies the instances of a backend.
        ConsulCheck:
            type: object
            properties:
                id:
                    type: string
                    description: |-
                        The check ID, which is unique on the node. It must map to the check's `id`.
                         Required.
                         Limit: at most 512 bytes.
                name:
                    type: string
                    description: |-
                        The name of the check.
                         Limit: at most 1,024 bytes.
                notes:
                    type: string
                    description: |-
                        Free-form notes.
                         Limit: at most 4,096 bytes.
                fields:
                    type: string
                    description: |-
                        The other fields of the check, such as `Type` and `Definition`, as a JSON object.
                         Limit: at most 32 KiB.
            description: The Consul form of a check.
        ConsulDiscovery:
            type: object
            properties:
                address:
                    type: string
                    description: |-
                        The URL of Consul's HTTP API.
                         Required.
                         Limit: at most 2,048 characters.
                token_secret:
                    type: string
                    description: |-
                        The name of a secret in this namespace that holds an ACL token.
                         Use `NAME#FIELD` for a secret with several fields.
                         Limit: at most 512 characters.
                tls:
                    allOf:
                        - $ref: '#/components/schemas/DiscoveryTLS'
                    description: TLS settings for an `https` address.
                datacenter:
                    type: string
                    description: |-
                        The datacenter.
                         Default: that of the agent at `address`.
                         Limit: at most 253 characters.
                namespace:
                    type: string
                    description: |-
                        The Consul Enterprise namespace.
                         Limit: at most 253 characters.
                tags:
                    type: array
                    items:
                        type: string
                    description: |-
                        Imports only the instances that have all of these tags.
                         Limit: at most 16 entries of up to 256 characters.
                register:
                    type: array
                    items:
                        type: string
                    description: |-
                        Also registers this region's instances of these services in Consul, with their health. `*` matches
                         any text. Imported instances are never registered, and registered ones are never imported.
                         Default: nothing is registered in Consul.
                         Limit: at most 1,000 entries of up to 63 characters.
            description: A Consul datacenter.
        ConsulIntention:
            type: object
            properties:
                id:
                    type: string
                    description: |-
                        The UUID of the intention.
                         Limit: at most 36 characters.
                fields:
                    type: string
                    description: |-
                        The other fields of the intention, such as `Meta` and the names as they were written, as a JSON
                         object.
                         Limit: at most 64 KiB.
            description: The Consul form of an intention.
        ConsulNode:
            type: object
            properties:
                name:
                    type: string
                    description: |-
                        The node name as it was written. It must map to the instance's `id`.
                         Required.
                         Limit: at most 256 bytes.
                id:
                    type: string
                    description: |-
                        The UUID of the node.
                         Default: derived from the name.
                         Limit: at most 36 characters.
                address:
                    type: string
                    description: |-
                        The address as it was written.
                         Default: the value of the instance's `address`.
                         Limit: at most 253 characters.
                fields:
                    type: string
                    description: |-
                        The other fields of the node, such as `TaggedAddresses`, as a JSON object.
                         Limit: at most 16 KiB.
            description: The Consul form of a catalog node. The node's address, metadata and checks are those of the instance.
        ConsulService:
            type: object
            properties:
                name:
                    type: string
                    description: |-
                        The service name as it was written. It must map to the instance's `service`.
                         Default: the value of `service`.
                         Limit: at most 256 bytes.
                id:
                    type: string
                    description: |-
                        The service ID, which is unique on the node. With `node`, it must map to the instance's `id`.
                         Required.
                         Limit: at most 512 bytes.
                address:
                    type: string
                    description: |-
                        The address as it was written.
                         Default: the value of the instance's `address`.
                         Limit: at most 253 characters.
                node_address:
                    type: boolean
                    description: |-
                        True if the service has no address of its own, so that the instance has the address of its node.
                         Default: `false`.
                tags:
                    type: array
                    items:
                        type: string
                    description: |-
                        The tags as they were written, including their order and repetitions.
                         Default: the instance's `tags`.
                         Limit: at most 256 entries of up to 4,096 bytes.
                fields:
                    type: string
                    description: |-
                        The other fields of the service, such as `Weights` and `TaggedAddresses`, as a JSON object.
                         Limit: at most 64 KiB.
            description: The Consul form of an instance. Empty fields follow from the native ones.
        Consumer:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                plan:
                    type: string
                    description: |-
                        A label, such as `gold`, that access rules and rate limits can refer to.
                         Limit: a DNS label of at most 63 characters.
                keys:
                    type: array
                    items:
                        $ref: '#/components/schemas/ConsumerKey'
                    description: |-
                        The API keys of the consumer. Two consumers in a namespace cannot share a key.
                         Limit: at most 16 entries.
                username:
                    type: string
                    description: |-
                        The user name for basic authentication. It must be unique in the namespace. It can contain a
                         colon only in the form `SET:NAME`, for access policies with that `basic.user_set`.
                         Default: the value of `name`.
                         Limit: at most 256 bytes.
                password_hash:
                    type: string
                    description: |-
                        The bcrypt hash of the password, as generated by `htpasswd -B`. The weaker apr1 hashes that `htpasswd`
                         generates by default, and `{SHA}` hashes, are accepted with a warning.
                         Limit: a bcrypt cost of 4 to 14.
                disabled:
                    type: boolean
                    description: |-
                        Rejects the consumer's keys and password.
                         Default: `false`.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
            description: |-
                A consumer is an API client that the access policies of its namespace can authenticate by API key
                 or password. Only hashes are stored: keys and passwords never reach a server. Writing a consumer
                 replaces it, so keys that the new version omits are revoked.
        ConsumerKey:
            type: object
            properties:
                name:
                    type: string
                    description: |-
                        The name of the key, unique within the consumer.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                hash:
                    type: string
                    description: |-
                        `sha256:` followed by the SHA-256 hash of the key as 64 lowercase hexadecimal digits.
                         Required.
                expires:
                    type: string
                    description: |-
                        The time from which the key is rejected.
                         Default: never expires.
                    format: date-time
            description: An API key.
        Contender:
            type: object
            properties:
                lease:
                    type: string
                token:
                    type: string
                    description: The fencing token. It is valid while the contender holds the lock, and higher for each later contender.
                value:
                    type: string
                    format: bytes
                session:
                    allOf:
                        - $ref: '#/components/schemas/LeaseSession'
                    description: |-
                        Set if the lock is a key that a Consul session has acquired. Such a lock has no fencing token
                         and no waiters. Only the ID is set unless the caller may read the session.
            description: Contender is a lease that holds a lock or waits for it.
        ControlRolloutRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                kind:
                    type: string
                name:
                    type: string
                action:
                    type: integer
                    format: enum
                options:
                    $ref: '#/components/schemas/WriteOptions'
                expect_revision:
                    type: string
                    description: |-
                        Rejects the request unless the new version has this revision. 0 skips the check. It is required
                         to promote a version that somebody else wrote.
        ControlRolloutResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
        Cors:
            type: object
            properties:
                origins:
                    type: array
                    items:
                        type: string
                    description: |-
                        The allowed origins: an exact origin such as `https://a.example`, `https://*.b.example` for all
                         subdomains, or `*` for any origin. Must be set when the target is a tenant or a namespace.
                         Limit: at most 64 entries.
                methods:
                    type: array
                    items:
                        type: string
                    description: |-
                        The allowed HTTP methods, or `*` for all.
                         Default: `[GET, HEAD, POST]`.
                         Limit: at most 16 entries.
                headers:
                    type: array
                    items:
                        type: string
                    description: |-
                        The allowed request headers, in addition to the CORS-safelisted headers, or `*` for all.
                         Limit: at most 64 entries.
                expose:
                    type: array
                    items:
                        type: string
                    description: |-
                        The response headers that pages can read, in addition to the CORS-safelisted headers. Browsers
                         take `*` to mean all of them only without credentials.
                         Limit: at most 64 entries.
                credentials:
                    type: boolean
                    description: |-
                        Allows requests with credentials, such as cookies. With the origin `*`, it requires
                         `any_origin_credentials`.
                         Default: `false`.
                max_age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long browsers may cache a preflight response.
                         Default: the browser's default of 5s.
                         Limit: at most 24h.
                any_origin_credentials:
                    type: boolean
                    description: |-
                        Allows `credentials` together with the origin `*`. Every site can then read the responses that a
                         user's browser receives.
                         Default: `false`.
            description: |-
                Cross-origin resource sharing, which lets web pages from other origins read responses. The proxy
                 responds to preflight requests itself.
        CreateInvitationRequest:
            type: object
            properties:
                lifetime:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long the invitation is valid.
                         Default: 10m.
                         Limit: at most 24h.
                replace_keys:
                    type: string
                    description: |-
                        The name or ID of a peer that has new keys. Only that region can use the invitation, and the
                         keys that it presents replace its current ones. Requires the verb `delete` on the peer.
        CreateInvitationResponse:
            type: object
            properties:
                invitation:
                    $ref: '#/components/schemas/Invitation'
        CreateNamespaceRequest:
            type: object
            properties:
                namespace:
                    $ref: '#/components/schemas/Namespace'
                options:
                    $ref: '#/components/schemas/WriteOptions'
        CreateNamespaceResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                namespace:
                    $ref: '#/components/schemas/Namespace'
        CreateTenantRequest:
            type: object
            properties:
                tenant:
                    $ref: '#/components/schemas/Tenant'
                options:
                    $ref: '#/components/schemas/WriteOptions'
        CreateTenantResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                tenant:
                    $ref: '#/components/schemas/Tenant'
        CreateTokenRequest:
            type: object
            properties:
                tenant:
                    type: string
                name:
                    type: string
                    description: |-
                        The name that bindings refer to.
                         Limit: a DNS label of at most 63 characters.
                ttl:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The lifetime of the token.
                         Default: the token does not expire.
                         Limit: 1s to 87600h (10 years).
                description:
                    type: string
                    description: 'Limit: at most 1,024 bytes.'
                options:
                    $ref: '#/components/schemas/WriteOptions'
                regions:
                    type: array
                    items:
                        type: string
                    description: |-
                        The peer regions in which the token is also valid, by name or ID. Requires an administrator of
                         the tenant.
                         Limit: at most 64 entries.
        CreateTokenResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                token:
                    $ref: '#/components/schemas/Token'
                secret:
                    type: string
                    description: 'The token to send as `Authorization: Bearer`.'
        DNSDiscovery:
            type: object
            properties:
                names:
                    type: array
                    items:
                        $ref: '#/components/schemas/DNSName'
                    description: |-
                        The names to resolve.
                         Required.
                         Limit: 1 to 1,000 entries.
                servers:
                    type: array
                    items:
                        type: string
                    description: |-
                        The DNS servers, as `IP` or `IP:PORT`. They are tried in order.
                         Default: the resolvers of the server's host.
                         Limit: at most 4 entries.
                interval:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The time between queries.
                         Default: the TTL of the records, but at least 1s and at most 30s.
                         Limit: 100ms to 1h.
            description: DNS names that are resolved periodically.
        DNSName:
            type: object
            properties:
                name:
                    type: string
                    description: |-
                        The fully qualified name.
                         Required.
                         Limit: at most 253 characters.
                service:
                    type: string
                    description: |-
                        The name of the service.
                         Default: the first label of `name`, without a leading underscore.
                         Limit: a DNS label of at most 63 characters.
                port:
                    type: integer
                    description: |-
                        The port of the instances. If it is set, A and AAAA records are queried, and otherwise SRV records.
                         Limit: at most 65535.
                    format: uint32
            description: A DNS name whose records become the instances of a service.
        DeleteConfigResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
        DeleteIssuerResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
        DeleteKeysRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                delete:
                    $ref: '#/components/schemas/KeyDelete'
                compare:
                    type: array
                    items:
                        $ref: '#/components/schemas/KeyCompare'
                    description: If one of these does not hold, the request fails with `conflict`.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        DeleteKeysResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                deleted:
                    type: string
                previous:
                    type: array
                    items:
                        $ref: '#/components/schemas/KeyValue'
                truncated:
                    type: boolean
                    description: True if `previous` lacks keys, because they grew too large for a response while the request ran.
        DeleteNamespaceResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
        DeleteOverrideResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
        DeletePlacementRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                prefix:
                    type: string
                force:
                    type: boolean
                    description: |-
                        Allows a placement change that hides visible records. Without it, such a request is rejected
                         with the number of affected records.
        DeletePlacementResponse:
            type: object
            properties:
                warnings:
                    type: array
                    items:
                        type: string
                    description: Warnings with the number of records that the change hides or retains.
        DeleteResourceResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                warnings:
                    type: array
                    items:
                        type: string
                    description: Warnings about policies whose target was deleted.
                warning_reasons:
                    type: array
                    items:
                        $ref: '#/components/schemas/WarningReason'
                    description: The reason codes of those warnings that have one.
        DeleteRouteResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                warnings:
                    type: array
                    items:
                        type: string
                    description: Warnings about policies whose target was deleted.
        DeleteSecretVersionsRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                versions:
                    type: array
                    items:
                        type: string
                    description: |-
                        The versions. If one of them is not retained, nothing changes.
                         Default: the current version.
                destroy:
                    type: boolean
                    description: Removes the values permanently.
                expect_version:
                    type: string
                    description: Rejects the request unless this is the number of the current version.
                ignore_missing:
                    type: boolean
                    description: Skips the versions that are not retained.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        DeleteSecretVersionsResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                secret:
                    $ref: '#/components/schemas/Secret'
        DeleteServiceResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                warnings:
                    type: array
                    items:
                        type: string
                    description: Warnings about policies whose target was deleted.
        DeleteTenantResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
        DeregisterInstanceResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
        DestroyKeptReplicaRequest:
            type: object
            properties:
                id:
                    type: string
                    description: The number in the name of the replica's directory.
                dry_run:
                    type: boolean
                    description: Finds the replica and changes nothing.
        DestroyKeptReplicaResponse:
            type: object
            properties:
                region:
                    type: string
                    description: The region and the server that have the replica, and its directory there.
                node:
                    type: string
                directory:
                    type: string
                pending:
                    type: boolean
                    description: Set if that server has not deleted the directory yet. It does so when it next reaches the group.
        DiagnoseResponse:
            type: object
            properties:
                findings:
                    type: array
                    items:
                        $ref: '#/components/schemas/DoctorFinding'
                members:
                    type: array
                    items:
                        $ref: '#/components/schemas/MemberReport'
                    description: The members of the region, by name.
                node:
                    type: string
                    description: The node that made the survey.
                time:
                    type: string
                    description: The time of the survey.
                    format: date-time
        Disagreement:
            type: object
            properties:
                region:
                    type: string
                about:
                    type: string
                problem:
                    type: string
        DiscardRetainedResponse:
            type: object
            properties:
                discarded:
                    type: string
        DiscardSupersededResponse:
            type: object
            properties:
                discarded:
                    type: string
        Discovery:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                kubernetes:
                    allOf:
                        - $ref: '#/components/schemas/KubernetesDiscovery'
                    description: Imports the EndpointSlices of a Kubernetes cluster.
                consul:
                    allOf:
                        - $ref: '#/components/schemas/ConsulDiscovery'
                    description: Imports the services of a Consul datacenter.
                etcd:
                    allOf:
                        - $ref: '#/components/schemas/EtcdDiscovery'
                    description: Imports the instances that are registered under an etcd prefix.
                dns:
                    allOf:
                        - $ref: '#/components/schemas/DNSDiscovery'
                    description: Imports the records of DNS names.
                services:
                    type: array
                    items:
                        type: string
                    description: |-
                        Imports only these services, by their names in the source. `*` matches any text.
                         Default: all services.
                         Limit: at most 1,000 entries of up to 253 characters.
                exclude:
                    type: array
                    items:
                        type: string
                    description: |-
                        Omits these services, even if `services` lists them. `*` matches any text.
                         Limit: at most 1,000 entries of up to 253 characters.
                service_prefix:
                    type: string
                    description: |-
                        Text that is placed before the name of each imported service.
                         Limit: at most 32 characters.
                guard:
                    allOf:
                        - $ref: '#/components/schemas/RemovalGuard'
                    description: The protection against mass removals.
                paused:
                    type: boolean
                    description: |-
                        Stops following the source. The imported instances stay as they are.
                         Default: `false`.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
            description: |-
                A discovery resource follows another registry and keeps its instances registered in this namespace.
                 Exactly one of `kubernetes`, `consul`, `etcd` and `dns` must be set. An outage of the source removes
                 nothing. Deleting the resource removes its instances. The resource stays in its region, while the
                 instances are federated like any others.
        DiscoveryProblem:
            type: object
            properties:
                object:
                    type: string
                reason:
                    type: string
            description: DiscoveryProblem explains why an object of a source is not imported.
        DiscoveryStatus:
            type: object
            properties:
                name:
                    type: string
                provider:
                    type: string
                    description: 'The type of the source: `kubernetes`, `consul`, `etcd` or `dns`.'
                state:
                    type: string
                    description: One of `starting`, `following`, `failing`, `holding` and `paused`.
                services:
                    type: integer
                    description: The number of imported services.
                    format: uint32
                instances:
                    type: integer
                    description: The number of imported instances.
                    format: uint32
                lag:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How far the registry may be behind the source: the time since the last contact while the source
                         fails, and otherwise the age of the oldest change that is not yet written.
                last_contact:
                    type: string
                    description: The time at which the source last responded.
                    format: date-time
                last_change:
                    type: string
                    description: The time at which a change was last written.
                    format: date-time
                error:
                    type: string
                    description: The current error. Empty if there is none.
                held:
                    type: integer
                    description: The number of instances whose removal the guard is holding back.
                    format: uint32
                problems:
                    type: array
                    items:
                        $ref: '#/components/schemas/DiscoveryProblem'
                    description: Up to 100 objects of the source that are not imported, such as a service that another provider owns.
                problem_count:
                    type: integer
                    description: The number of objects that are not imported.
                    format: uint32
                registered:
                    type: integer
                    description: The number of instances that are registered in the source.
                    format: uint32
                errors:
                    type: string
                    description: The number of errors since the leader started the provider.
            description: DiscoveryStatus is the status of one discovery resource.
        DiscoveryTLS:
            type: object
            properties:
                ca:
                    type: string
                    description: |-
                        The CA certificates that verify the source, in PEM format.
                         Default: the system's trusted CAs.
                         Limit: at most 64 KiB.
                server_name:
                    type: string
                    description: |-
                        The name for which the source's certificate must be valid.
                         Default: the host in the address.
                         Limit: at most 253 characters.
                client_secret:
                    type: string
                    description: |-
                        The name of a secret in this namespace that holds a client certificate and its key in PEM format.
                         Use `NAME#FIELD` for a secret with several fields.
                         Limit: at most 512 characters.
            description: TLS settings for the connection to a source.
        DoctorFinding:
            type: object
            properties:
                check:
                    type: string
                    description: The name of the check, such as `members` or `disk room`.
                result:
                    type: string
                    description: |-
                        One of `ok`, `info` (expected in `supercluster dev`, but a risk in production), `warning` (a
                         risk), `failed` (the region is affected) and `skipped` (the check could not be made).
                detail:
                    type: string
                advice:
                    type: string
                    description: What to do about it. Empty if the result is `ok`.
            description: DoctorFinding is one result of a check. A check can have several.
        Document:
            type: object
            properties:
                resource:
                    $ref: '#/components/schemas/Resource'
                instance:
                    $ref: '#/components/schemas/Instance'
            description: Document is one resource or instance from a file.
        DocumentCheck:
            type: object
            properties:
                error:
                    allOf:
                        - $ref: '#/components/schemas/DocumentError'
                    description: The reason why the write would be rejected. Absent if it would be accepted.
                warnings:
                    type: array
                    items:
                        type: string
                    description: Warnings as in PutResourceResponse, for the state after all documents are written.
                warning_reasons:
                    type: array
                    items:
                        $ref: '#/components/schemas/WarningReason'
                    description: The reason codes of those warnings that have one.
            description: DocumentCheck is the result of validating one document.
        DocumentError:
            type: object
            properties:
                kind:
                    type: string
                field:
                    type: string
                message:
                    type: string
                hint:
                    type: string
                line:
                    type: integer
                    description: |-
                        The line of the error, counted from 1, or 0 if it is unknown. For CheckResources it is a line
                         of the config value, and for ParseDocuments a line of the text.
                    format: uint32
                column:
                    type: integer
                    description: The column of the error in characters, counted from 1, or 0 if it is unknown.
                    format: uint32
                reason:
                    type: string
                    description: One of the reason codes in docs/reference/errors.md. Empty if the error has none.
                details:
                    type: object
                    additionalProperties:
                        type: string
                    description: The values that go with the reason code.
            description: DocumentError has the fields of an API error, and the position of the error in a text.
        Drain:
            type: object
            properties:
                id:
                    type: string
                region:
                    type: string
                zone:
                    type: string
                undrain:
                    type: boolean
                    description: True if the traffic moves back.
                author:
                    type: string
                    description: The region in which it was ordered.
                principal:
                    type: string
                    description: The caller who ordered it.
                issued:
                    type: string
                    description: A later order for the same region and zone replaces this one.
                    format: date-time
                over:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                ends:
                    type: string
                    description: The end of a rehearsal.
                    format: date-time
                from_percent:
                    type: integer
                    description: The value of `percent` before the first step.
                    format: uint32
                percent:
                    type: integer
                    description: The percentage of the traffic that is moved away now.
                    format: uint32
                paused_by:
                    type: string
                    description: The region whose callers got more errors, if that has stopped the drain and returned it to its last good step.
                replaced:
                    type: boolean
                    description: True if a later order has replaced it in some or all namespaces.
                all_namespaces:
                    type: boolean
                    description: |-
                        Only in stored drains: true if it applies to all namespaces, and otherwise the sorted IDs of those
                         to which it does, each with the ID of its tenant in the upper half.
                namespaces:
                    type: array
                    items:
                        type: string
                state:
                    type: string
                    description: 'Only in responses: `draining`, `drained`, `paused`, `undraining`, `aborted` or `ended`.'
                pending:
                    type: array
                    items:
                        type: string
                    description: 'Only in responses: the member regions that have not confirmed the current step.'
                verify:
                    type: boolean
                    description: True if errors can also undo the last step. The state then stays `draining` until that step has been verified.
            description: |-
                Drain is an order to move traffic away from a region or a zone, or back, and its state in one region.
                 DrainService refers to regions by name. Stored drains and region documents have their IDs.
        DrainRegionRequest:
            type: object
            properties:
                region:
                    type: string
                    description: The name or ID of the region.
                zone:
                    type: string
                    description: Limits the drain to one zone of the region.
                undrain:
                    type: boolean
                    description: Brings the traffic back.
                over:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The time over which the traffic moves, in ten steps.
                         Default: at once.
                         Limit: at most 24 hours.
                duration:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        Makes the drain a rehearsal, which ends after this time. It includes `over`.
                         Limit: from 1 second to 24 hours.
                dry_run:
                    type: boolean
                    description: Changes nothing.
        DrainRegionResponse:
            type: object
            properties:
                report:
                    allOf:
                        - $ref: '#/components/schemas/DrainReport'
                    description: The drain, and where the traffic will be when it is complete.
        DrainReport:
            type: object
            properties:
                drain:
                    $ref: '#/components/schemas/Drain'
                services:
                    type: array
                    items:
                        $ref: '#/components/schemas/DrainedService'
                    description: One entry for each service and each region that sends its traffic to the drained place.
                omitted:
                    type: integer
                    description: The number of entries that were left out because of a limit.
                    format: uint32
                warnings:
                    type: array
                    items:
                        type: string
                    description: The regions that do not follow the drain or did not report, and other things to check.
            description: DrainReport shows what a drain does to each service.
        DrainShare:
            type: object
            properties:
                region:
                    type: string
                before:
                    type: number
                    description: The fraction of the traffic that it gets before and after the change.
                    format: double
                after:
                    type: number
                    format: double
                capacity:
                    type: number
                    description: Its capacity after the change, in requests per second, or 0 if no policy sets one.
                    format: double
        DrainedService:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                callers:
                    type: string
                    description: The region of the callers.
                rate:
                    type: number
                    description: The requests per second that they report.
                    format: double
                shares:
                    type: array
                    items:
                        $ref: '#/components/schemas/DrainShare'
                    description: The regions that they can use, nearest first.
                before:
                    type: number
                    description: The fraction of their traffic that the drained region or zone gets before and after the change.
                    format: double
                after:
                    type: number
                    format: double
                kept:
                    type: string
                    description: Why traffic stays there. Empty if all of it moves.
                utilization:
                    type: number
                    description: |-
                        The fraction of its capacity that the fullest destination needs if all traffic moves. The
                         traffic fits if that is at most 1. Absent without a capacity or without reported load.
                    format: double
                responses_before:
                    allOf:
                        - $ref: '#/components/schemas/ResponseSummary'
                    description: The responses that their Envoys got in the minute before the drain, and during it.
                responses_during:
                    $ref: '#/components/schemas/ResponseSummary'
                errors_rose:
                    type: boolean
                    description: True if the errors of this service have stopped the drain.
                fixed:
                    type: boolean
                    description: True if a failover policy splits the traffic by fixed weights.
            description: DrainedService is the traffic from the callers in one region to one service.
        Endpoint:
            type: object
            properties:
                instance:
                    type: string
                address:
                    type: string
                port:
                    type: integer
                    format: uint32
                weight:
                    type: integer
                    format: uint32
                health:
                    type: integer
                    format: enum
                draining:
                    type: boolean
                region:
                    type: string
                zone:
                    type: string
                priority:
                    type: integer
                    description: |-
                        The failover tier. Tier 0 is used first; a later tier is used when the earlier ones have no
                         healthy endpoint.
                    format: uint32
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: The region in which the instance was registered, and the age of the local copy.
                sidecar_port:
                    type: integer
                    description: The port of the instance's sidecar, or 0 if it has none.
                    format: uint32
            description: Endpoint is an address that discovery returns to a client.
        ErrorPage:
            type: object
            properties:
                statuses:
                    type: array
                    items:
                        type: integer
                        format: uint32
                    description: |-
                        The statuses of the responses to replace.
                         Required.
                         Limit: 1 to 64 entries from 400 to 599.
                body:
                    type: string
                    description: |-
                        The new body.
                         Limit: at most 16 KiB.
                file:
                    type: string
                    description: |-
                        The absolute path of a file with the new body, in a directory that the proxy's operator allows.
                         Limit: at most 1,024 characters. The file can have up to 250 KiB.
                redirect:
                    type: string
                    description: |-
                        A URL to redirect to, as a template.
                         Limit: at most 4,096 characters.
                status:
                    type: integer
                    description: |-
                        The new status.
                         Default: the original status, or `302` with `redirect`.
                         Limit: 200 to 599.
                    format: uint32
                content_type:
                    type: string
                    description: |-
                        The value of the Content-Type header.
                         Default: `text/html`.
                         Limit: at most 255 characters.
                intercept:
                    type: boolean
                    description: |-
                        Also replaces the error responses of services. If false, only those of the proxy itself are
                         replaced.
                         Default: `false`.
                from:
                    allOf:
                        - $ref: '#/components/schemas/PageSource'
                    description: |-
                        A service whose response replaces the error. `body` is sent if that fails. Requires the built-in
                         proxy.
            description: A replacement for error responses. Exactly one of `body`, `file` and `redirect` must be set.
        EtcdDiscovery:
            type: object
            properties:
                endpoints:
                    type: array
                    items:
                        type: string
                    description: |-
                        The client URLs of the cluster.
                         Required.
                         Limit: 1 to 16 entries.
                prefix:
                    type: string
                    description: |-
                        The prefix of the keys.
                         Default: `/services/`.
                         Limit: at most 512 characters.
                username:
                    type: string
                    description: |-
                        The user name. Requires `password_secret`.
                         Limit: at most 253 characters.
                password_secret:
                    type: string
                    description: |-
                        The name of a secret in this namespace that holds the password.
                         Use `NAME#FIELD` for a secret with several fields.
                         Limit: at most 512 characters.
                tls:
                    allOf:
                        - $ref: '#/components/schemas/DiscoveryTLS'
                    description: TLS settings for `https` endpoints.
            description: |-
                An etcd cluster. Each key `PREFIX/SERVICE/ID` is an instance. Its value is `HOST:PORT` or a JSON object,
                 such as the one that etcd's endpoint manager for gRPC writes.
        EvaluateFlagRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                context:
                    type: object
                    description: The attributes that rules test. `targetingKey` identifies the subject.
                read:
                    $ref: '#/components/schemas/ReadOptions'
        EvaluateFlagResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                evaluation:
                    $ref: '#/components/schemas/FlagEvaluation'
        EvaluateFlagsRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                prefix:
                    type: string
                    description: Includes only names with this prefix.
                context:
                    type: object
                    description: The attributes that rules test. `targetingKey` identifies the subject.
                read:
                    $ref: '#/components/schemas/ReadOptions'
        EvaluateFlagsResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                evaluations:
                    type: array
                    items:
                        $ref: '#/components/schemas/FlagEvaluation'
                    description: Sorted by name.
        Event:
            type: object
            properties:
                type:
                    type: integer
                    format: enum
                kind:
                    type: integer
                    format: enum
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                meta:
                    $ref: '#/components/schemas/Meta'
                service:
                    $ref: '#/components/schemas/Service'
                instance:
                    $ref: '#/components/schemas/Instance'
                check:
                    $ref: '#/components/schemas/Check'
                check_status:
                    $ref: '#/components/schemas/CheckStatus'
                route:
                    $ref: '#/components/schemas/Route'
                config:
                    $ref: '#/components/schemas/Config'
                node:
                    $ref: '#/components/schemas/Node'
                summary:
                    $ref: '#/components/schemas/CapacitySummary'
                schema:
                    $ref: '#/components/schemas/Schema'
                tenant_record:
                    $ref: '#/components/schemas/Tenant'
                namespace_record:
                    $ref: '#/components/schemas/Namespace'
                placement:
                    $ref: '#/components/schemas/Placement'
                backup_schedule:
                    $ref: '#/components/schemas/BackupSchedule'
                fault:
                    $ref: '#/components/schemas/Fault'
                resilience:
                    $ref: '#/components/schemas/Resilience'
                transform:
                    $ref: '#/components/schemas/Transform'
                gateway:
                    $ref: '#/components/schemas/Gateway'
                certificate:
                    $ref: '#/components/schemas/TLSCertificate'
                telemetry:
                    $ref: '#/components/schemas/Telemetry'
                waf:
                    $ref: '#/components/schemas/Waf'
                limit:
                    $ref: '#/components/schemas/Limit'
                access:
                    $ref: '#/components/schemas/Access'
                consumer:
                    $ref: '#/components/schemas/Consumer'
                role:
                    $ref: '#/components/schemas/Role'
                binding:
                    $ref: '#/components/schemas/Binding'
                webhook:
                    $ref: '#/components/schemas/Webhook'
                flag:
                    $ref: '#/components/schemas/Flag'
                secret:
                    $ref: '#/components/schemas/Secret'
                intention:
                    $ref: '#/components/schemas/Intention'
                mesh:
                    $ref: '#/components/schemas/MeshPolicy'
                discovery:
                    $ref: '#/components/schemas/Discovery'
                failover:
                    $ref: '#/components/schemas/FailoverPolicy'
                frontend:
                    $ref: '#/components/schemas/Frontend'
                previous_config:
                    allOf:
                        - $ref: '#/components/schemas/Config'
                    description: The config entry before the change, if it was requested and is still available.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        For records that another region owns: where the record was written, and the age of the local
                         copy. For a deletion: the former owner, and the revision up to which its changes had been
                         imported when the record was removed here. If the owner deleted the record, this is the
                         revision of the deletion. A record that is hidden for another reason still exists in its own
                         region. If the owner stopped exporting the record to this region, the revision is that of the
                         last imported version.
            description: Event is a change to one record.
        ExcludedEndpoint:
            type: object
            properties:
                endpoint:
                    $ref: '#/components/schemas/Endpoint'
                reason:
                    type: string
            description: ExcludedEndpoint is an instance that receives no traffic.
        ExplainResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                rule:
                    type: string
                    description: A human-readable description of the rule that selected the endpoints.
                protocol:
                    type: integer
                    format: enum
                last_known:
                    type: boolean
                    description: True if no region has a healthy instance, so that the tiers contain the last known endpoints.
                island:
                    type: boolean
                    description: True if this region cannot reach any other region. No region is demoted in that case.
                regions:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExplainedRegion'
                    description: This region and the other regions that have instances, in order of preference.
                tiers:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExplainedTier'
                endpoints:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExplainedEndpoint'
                    description: |-
                        The endpoints in priority order, followed by those that receive no traffic. At most 1,000 are
                         returned.
                endpoints_left_out:
                    type: integer
                    description: The number of endpoints omitted from `endpoints`.
                    format: uint32
                routes:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExplainedRoute'
                    description: The routes in the namespace that forward to the service.
                definition:
                    allOf:
                        - $ref: '#/components/schemas/ExplainedRecord'
                    description: The service definition, if there is one.
        ExplainRouteRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                host:
                    type: string
                    description: The host of the request, with or without a port.
                path:
                    type: string
                    description: |-
                        The path, including the query string.
                         Default: `/`.
                method:
                    type: string
                    description: |-
                        The HTTP method.
                         Default: `GET`.
                headers:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        The request headers. The keys `:listener` and `:client` give the gateway listener and the client's
                         IP address instead. A line feed separates the values of a repeated header.
                read:
                    $ref: '#/components/schemas/ReadOptions'
                gateway:
                    type: string
                    description: |-
                        The gateway in the namespace through which the request arrives. If omitted, gateway policies
                         and the assignment of hosts to other namespaces are ignored.
        ExplainRouteResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                route:
                    allOf:
                        - $ref: '#/components/schemas/MatchingRoute'
                    description: The selected route, or the gateway if its listener redirects to HTTPS. Absent if proxies respond with status 404.
                others:
                    type: array
                    items:
                        $ref: '#/components/schemas/MatchingRoute'
                    description: Up to 20 other matching routes, in order of precedence.
                settings:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExplainedSetting'
                    description: The policy settings that apply to the request, each with the policy that defines it.
                warnings:
                    type: array
                    items:
                        type: string
                    description: Warnings about the route, as returned when it is written.
                tenant:
                    type: string
                    description: The tenant of `namespace`.
                namespace:
                    type: string
                    description: The namespace to which the gateway assigns the host, if it differs from the gateway's own.
                result:
                    type: string
                    description: The location of a redirect, or the path and query that the service receives after a rewrite or normalization.
        ExplainedEndpoint:
            type: object
            properties:
                endpoint:
                    $ref: '#/components/schemas/Endpoint'
                share:
                    type: number
                    description: The endpoint's share of the tier's requests, from 0 to 1.
                    format: double
                excluded:
                    type: string
                    description: The reason why the endpoint receives no traffic. Empty if it is in a tier.
                records:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExplainedRecord'
            description: ExplainedEndpoint is an endpoint together with the records that it is derived from.
        ExplainedLocality:
            type: object
            properties:
                zone:
                    type: string
                weight:
                    type: string
                endpoints:
                    type: integer
                    format: uint32
                share:
                    type: number
                    description: The locality's share of the tier's requests, from 0 to 1.
                    format: double
        ExplainedRecord:
            type: object
            properties:
                kind:
                    type: string
                    description: The kind of the record, such as `instance`, `check`, `check-status`, `service` or `route`.
                name:
                    type: string
                    description: The name of the record within the namespace.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region that wrote the record, the revision of its last change, and the age of the local
                         copy.
                says:
                    type: string
                    description: A human-readable summary of the record.
            description: ExplainedRecord is a record that contributes to the result.
        ExplainedRegion:
            type: object
            properties:
                region:
                    type: string
                state:
                    type: integer
                    format: enum
                cost:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The measured round-trip time or the configured cost. Absent if unknown, and for this region.
                why:
                    type: string
                    description: A human-readable reason for the region's position.
                instances:
                    type: integer
                    description: The number of instances of the service in the region.
                    format: uint32
                serving:
                    type: integer
                    description: The number of those instances that are in a tier.
                    format: uint32
                age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The age of the local copy of the region's records or, for this region, the age of the response.
                         Absent if unknown.
                share:
                    type: number
                    description: The fraction of the client's requests that the region receives.
                    format: double
                share_reason:
                    type: string
                    description: A human-readable reason for that share. Empty if no failover policy affects it.
            description: ExplainedRegion describes the position of a region in the failover order.
        ExplainedRoute:
            type: object
            properties:
                name:
                    type: string
                hosts:
                    type: array
                    items:
                        type: string
                prefix:
                    type: string
                port:
                    type: string
                    description: The named port of the service. Empty for the default port.
                cluster:
                    type: string
                    description: The name of the cluster in the proxy configuration.
                hidden:
                    type: array
                    items:
                        type: string
                    description: 'The hosts on which another route shadows this route entirely, in the form `HOST: ROUTE`.'
                record:
                    $ref: '#/components/schemas/ExplainedRecord'
                matches:
                    type: string
                    description: A human-readable description of the paths that the route matches.
                warnings:
                    type: array
                    items:
                        type: string
                    description: Warnings about the route, as returned when it is written.
            description: ExplainedRoute is a route that forwards to the service.
        ExplainedSetting:
            type: object
            properties:
                field:
                    type: string
                    description: The field of the policy, such as `timeouts.total`.
                value:
                    type: string
                target:
                    type: string
                    description: The target of the policy, such as `service web`.
                policy:
                    $ref: '#/components/schemas/ExplainedRecord'
            description: ExplainedSetting is a value that a traffic policy sets.
        ExplainedTier:
            type: object
            properties:
                priority:
                    type: integer
                    description: |-
                        Tier 0 is used first; a later tier is used when the earlier ones have no healthy endpoint.
                         If a failover policy splits tier 0 between regions, each of them has an entry.
                    format: uint32
                region:
                    type: string
                localities:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExplainedLocality'
            description: ExplainedTier is a group of endpoints that share traffic at the same priority.
        ExtProc:
            type: object
            properties:
                service:
                    type: string
                    description: |-
                        The name of the service, in the policy's namespace. Must be set when the target is a tenant or
                         a namespace.
                         Limit: at most 63 characters.
                port:
                    type: string
                    description: |-
                        The named port of the service.
                         Default: the default port.
                         Limit: at most 63 characters.
                timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long the proxy waits for each response from the service.
                         Default: `1s`.
                         Limit: 1ms to 1m.
                on_error:
                    type: integer
                    description: |-
                        The action when the service fails or times out. `deny` responds with status 500 or 504.
                         Default: `deny`.
                    format: enum
                request_body:
                    type: integer
                    description: |-
                        How request bodies are sent to the service.
                         Default: `none`.
                    format: enum
                response_body:
                    type: integer
                    description: |-
                        How response bodies are sent to the service.
                         Default: `none`.
                    format: enum
            description: |-
                An external service that inspects and modifies requests and responses. It must implement Envoy's
                 `ext_proc` gRPC API and be defined with `protocol: grpc`.
        ExternalAuthorization:
            type: object
            properties:
                service:
                    type: string
                    description: |-
                        The authorization service. Must be set unless `origin` is.
                         Limit: at most 63 characters.
                port:
                    type: string
                    description: |-
                        The named port of the service.
                         Default: the default port.
                         Limit: at most 63 characters.
                path:
                    type: string
                    description: |-
                        The path at which the service is called over HTTP. If omitted, the service is called over gRPC
                         as `envoy.service.auth.v3.Authorization`.
                         Limit: at most 1,024 characters.
                send:
                    type: array
                    items:
                        type: string
                    description: |-
                        Request headers sent to an HTTP service in addition to `authorization`, `cookie` and `accept`.
                         A gRPC service receives all headers.
                         Limit: at most 32 entries of up to 128 characters.
                take:
                    type: array
                    items:
                        type: string
                    description: |-
                        Headers copied from the service's response into the request. Client-supplied headers with these
                         names are removed first, except `authorization` and `cookie`. A header cannot be in both `send`
                         and `take`.
                         Limit: at most 32 entries of up to 128 characters.
                timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long the proxy waits for the service.
                         Default: `1s`.
                         Limit: 1ms to 1m.
                on_error:
                    type: integer
                    description: |-
                        The action when the service fails or times out. `deny` responds with status 503.
                         Default: `deny`.
                    format: enum
                accept_2xx:
                    type: boolean
                    description: |-
                        Accepts every status from 200 to 299 as approval, instead of only 200. Requires `path`.
                         Default: `false`.
                login_url:
                    type: string
                    description: |-
                        Redirects the client to this URL when the service responds with status 401. It is a template, such
                         as `https://login.example/?next=${uri}`. Requires `path`.
                         Limit: at most 4,096 characters.
                headers:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Additional headers for the request to the service. Each value is a template. `host` and `:method`
                         replace those of the original request. Requires `path`.
                         Limit: at most 32 entries.
                send_all:
                    type: boolean
                    description: |-
                        Sends all request headers to an HTTP service, except those that describe the connection or the
                         length of the body. An empty value in `headers` omits that header. Requires `path`.
                         Default: `false`.
                origin:
                    type: string
                    description: |-
                        The scheme, host and optional port of an HTTP service that is not in the registry, such as
                         `https://sso.example`. The proxy does not connect to loopback or link-local addresses, or to metadata
                         services. Requires `path` and the built-in proxy.
                         Limit: at most 300 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace of the service. Requires the permission to discover the service.
                         Default: the policy's namespace.
                         Limit: a DNS label of at most 63 characters.
                drop_credentials:
                    type: boolean
                    description: |-
                        Removes the client's `authorization` and `cookie` after the check if `take` lists them, even if the
                         response has none. Requires `path`.
                         Default: `false`.
            description: A service that allows or denies each request based on its headers.
        FailoverPolicy:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                target:
                    allOf:
                        - $ref: '#/components/schemas/Target'
                    description: |-
                        The services that the policy applies to: a tenant, a namespace or a service.
                         Required.
                spill_below:
                    type: integer
                    description: |-
                        The percentage of a region's instance weight that must be healthy for it to keep all of its
                         traffic. Below that, it keeps a proportional part. With 0, one healthy instance is enough.
                         Default: 0.
                         Limit: at most 100.
                    format: uint32
                capacity:
                    type: number
                    description: |-
                        The requests per second that an instance of weight 100 can serve. A region fills 80% of its
                         capacity, and sends the rest to the nearest region with room.
                         Limit: from 0.001 to 1,000,000,000.
                    format: double
                rules:
                    type: array
                    items:
                        $ref: '#/components/schemas/FailoverRule'
                    description: |-
                        The regions that callers may use. At most one rule may apply to the callers of a region.
                         Limit: at most 64 entries.
                locked:
                    type: array
                    items:
                        type: string
                    description: |-
                        The top-level fields of this policy that policies with a more specific target cannot override.
                         `rules` locks the weights. Such policies can always narrow the regions.
                         Limit: at most 16 entries.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
                rollout:
                    allOf:
                        - $ref: '#/components/schemas/Rollout'
                    description: Not valid in a failover policy, which all clients receive at once.
            description: |-
                A failover policy decides which regions receive the requests for a service, and in which
                 proportion. For `spill_below` and `capacity`, the policy with the most specific target that sets the
                 field applies. The `rules` of all policies apply together.
        FailoverRule:
            type: object
            properties:
                from:
                    type: array
                    items:
                        type: string
                    description: |-
                        The names or IDs of the callers' regions.
                         Default: all regions that no other rule of the policy names.
                         Limit: at most 64 entries.
                to:
                    type: array
                    items:
                        type: string
                    description: |-
                        The only regions that those callers use. If none of them has an endpoint, the call fails.
                         Default: the regions in `weights`.
                         Limit: at most 64 entries.
                weights:
                    type: object
                    additionalProperties:
                        type: integer
                        format: uint32
                    description: |-
                        A fixed split between regions, which ignores `capacity`. A region in `to` without a weight
                         receives only what the others cannot keep.
                         Limit: at most 64 entries; values up to 10,000.
            description: FailoverRule limits the callers in some regions to the instances in some regions.
        Fault:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                target:
                    allOf:
                        - $ref: '#/components/schemas/Target'
                    description: |-
                        The traffic that the policy applies to: a tenant, namespace, gateway, service or route.
                         Required.
                percent:
                    type: number
                    description: |-
                        The percentage of requests that are affected.
                         Default: `100`.
                         Limit: 0 to 100.
                    format: double
                delay:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The delay added before a request is forwarded or aborted.
                         Default: no delay.
                         Limit: 1ms to 5m.
                status:
                    type: integer
                    description: |-
                        Aborts the request with this HTTP status. If omitted, the request is forwarded to the service.
                         Limit: 400 to 599.
                    format: uint32
                until:
                    type: string
                    description: |-
                        The time at which the fault expires.
                         Required.
                    format: date-time
                locked:
                    type: array
                    items:
                        type: string
                    description: |-
                        The top-level fields of this policy that policies with a more specific target cannot override.
                         Limit: at most 16 entries.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
                rollout:
                    allOf:
                        - $ref: '#/components/schemas/Rollout'
                    description: |-
                        Rolls out a new version of the policy in stages.
                         Default: all proxies receive it at once.
            description: |-
                A fault policy injects delays and errors into requests, to test how clients handle failures. It
                 expires automatically. At least one of `delay` and `status` must be set.
        FederationProblem:
            type: object
            properties:
                code:
                    type: string
                    description: The type of the problem, such as `recovery-blocked`. The federation runbook lists the codes.
                region:
                    type: string
                    description: The other region that is involved. Empty if there is none.
                summary:
                    type: string
                    description: What is wrong, and its effect.
                command:
                    type: string
                    description: The command to run next.
            description: FederationProblem is a state that lasts until an operator acts.
        Files:
            type: object
            properties:
                root:
                    type: string
                    description: |-
                        The absolute path of the directory. The request path is appended to it.
                         Required.
                         Limit: at most 1,024 characters.
                strip_prefix:
                    type: string
                    description: |-
                        A prefix that is removed from the request path first. With `/static/`, a request for
                         `/static/a.css` receives the file `a.css` in `root`.
                         Limit: at most 1,024 characters.
                index:
                    type: array
                    items:
                        type: string
                    description: |-
                        The names of the files that are tried, in order, when the request is for a directory.
                         Default: `[index.html]`, or none if the route has a `service`.
                         Limit: at most 8 entries of up to 255 characters.
                fallback:
                    type: string
                    description: |-
                        The file, relative to `root`, that is served with status 200 when the requested file does not
                         exist. Single-page applications use `/index.html`. Cannot be combined with `service`.
                         Default: respond with status 404.
                         Limit: at most 1,024 characters.
                file:
                    type: string
                    description: |-
                        The file, relative to `root`, that is served for every request, regardless of its path.
                         Limit: at most 1,024 characters.
                content_types:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Content types by file extension, such as `wasm: application/wasm`. They extend and override the
                         built-in types.
                         Limit: at most 256 entries.
                default_content_type:
                    type: string
                    description: |-
                        The content type of files with an unknown extension.
                         Default: `application/octet-stream`.
                         Limit: at most 255 characters.
                suffixes:
                    type: array
                    items:
                        type: string
                    description: |-
                        Suffixes that are appended to the path, in order, when the requested file does not exist, such
                         as `.html`.
                         Limit: at most 4 entries of up to 16 characters.
            description: |-
                Static files, which the proxy reads from its own host. The directory must be one that the proxy's
                 operator allows with `supercluster proxy bootstrap --allow-path`.
        FinishBrowserLoginRequest:
            type: object
            properties:
                issuer:
                    type: string
                    description: '`issuer`, `redirect_url` and `nonce` have the values with which the login was started.'
                redirect_url:
                    type: string
                nonce:
                    type: string
                code:
                    type: string
                    description: |-
                        The `code` parameter of the provider's redirect.
                         Limit: at most 8 KiB.
                code_verifier:
                    type: string
                    description: |-
                        The secret from which `code_challenge` was derived.
                         Limit: 43 to 128 characters.
                iss:
                    type: string
                    description: The `iss` parameter of the provider's redirect, if it has one (RFC 9207).
        FinishBrowserLoginResponse:
            type: object
            properties:
                token:
                    type: string
                expires:
                    type: string
                    format: date-time
                identity:
                    $ref: '#/components/schemas/Identity'
                warnings:
                    type: array
                    items:
                        type: string
            description: See LoginResponse for the fields.
        FinishUpgradeRequest:
            type: object
            properties:
                without:
                    type: array
                    items:
                        type: string
                    description: |-
                        Dead members whose version is ignored. They must be upgraded before they restart, or be
                         replaced.
        FinishUpgradeResponse:
            type: object
            properties:
                feature_level:
                    type: integer
                    format: uint32
        FirewallEvent:
            type: object
            properties:
                time:
                    type: string
                    format: date-time
                tenant:
                    type: string
                    description: The tenant of the route. The policy may target the whole tenant or a gateway.
                namespace:
                    type: string
                policy:
                    type: string
                refused:
                    type: boolean
                status:
                    type: integer
                    description: The response status, if the request was blocked.
                    format: uint32
                client:
                    type: string
                method:
                    type: string
                host:
                    type: string
                path:
                    type: string
                    description: The request path. The query string is omitted because it may contain secrets.
                request_id:
                    type: string
                    description: The value of `x-request-id`, which also appears in the response to a blocked request.
                matches:
                    type: array
                    items:
                        $ref: '#/components/schemas/FirewallMatch'
            description: FirewallEvent describes a request that matched a rule or was blocked.
        FirewallMatch:
            type: object
            properties:
                rule:
                    type: integer
                    format: uint32
                message:
                    type: string
                severity:
                    type: string
                where:
                    type: string
                    description: The part of the request that matched, such as `ARGS:q`.
                value:
                    type: string
                    description: The first 100 bytes of the matching value. Empty if the value may be a secret.
            description: FirewallMatch describes a rule that a request matched.
        Flag:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The key of the flag. It starts with a letter or a digit, and can also contain `-`, `_` and `.`.
                         Required.
                         Limit: at most 128 characters.
                variants:
                    type: object
                    additionalProperties:
                        $ref: '#/components/schemas/GoogleProtobufValue'
                    description: |-
                        The possible values, by variant name. They are all booleans, all strings, all numbers or all
                         objects and lists.
                         Required.
                         Limit: 1 to 64 variants.
                default_variant:
                    type: string
                    description: |-
                        The variant that is served when no rule matches.
                         Required.
                rules:
                    type: array
                    items:
                        $ref: '#/components/schemas/FlagRule'
                    description: |-
                        The targeting rules. The first rule that matches selects the variant.
                         Limit: at most 100 rules.
                disabled:
                    type: boolean
                    description: Skips all rules, so that every context receives `default_variant`.
                description:
                    type: string
                    description: |-
                        The purpose of the flag.
                         Limit: at most 1,024 bytes.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
            description: |-
                A feature flag selects one of its variants for each evaluation context, such as a user. Client
                 libraries evaluate flags in process, and OpenFeature SDKs can ask the server. A flag can have a
                 size of up to 256 KiB.
        FlagCondition:
            type: object
            properties:
                attribute:
                    type: string
                    description: |-
                        The name of the attribute. If the context has no attribute of that name, dots select the
                         fields of nested objects.
                         Required.
                         Limit: at most 256 bytes.
                in:
                    type: array
                    items:
                        $ref: '#/components/schemas/GoogleProtobufValue'
                    description: The attribute equals one of these strings, numbers or booleans.
                not_in:
                    type: array
                    items:
                        $ref: '#/components/schemas/GoogleProtobufValue'
                    description: The attribute exists, and neither it nor any of its items equals one of these values.
                starts_with:
                    type: array
                    items:
                        type: string
                    description: |-
                        The attribute is a string that starts with one of these.
                         Limit: at most 100 strings.
                ends_with:
                    type: array
                    items:
                        type: string
                    description: |-
                        The attribute is a string that ends with one of these.
                         Limit: at most 100 strings.
                contains:
                    type: array
                    items:
                        type: string
                    description: |-
                        The attribute is a string that contains one of these.
                         Limit: at most 100 strings.
                at_least:
                    type: number
                    description: The attribute is a number that is at least this number.
                    format: double
                less_than:
                    type: number
                    description: The attribute is a number that is less than this number.
                    format: double
                version_at_least:
                    type: string
                    description: The attribute is a semantic version that is at least this version.
                version_less_than:
                    type: string
                    description: The attribute is a semantic version that is less than this version.
                exists:
                    type: boolean
                    description: Whether the attribute must exist or must not exist. A null attribute does not exist.
            description: |-
                FlagCondition tests one attribute of the context. Every operator that is set must be true. If the
                 attribute is a list, an operator is true if it is true for any item.
        FlagEvaluation:
            type: object
            properties:
                name:
                    type: string
                    description: The name of the flag.
                value:
                    allOf:
                        - $ref: '#/components/schemas/GoogleProtobufValue'
                    description: The value of the variant.
                variant:
                    type: string
                reason:
                    type: string
                    description: '`STATIC`, `DEFAULT`, `TARGETING_MATCH`, `SPLIT`, `DISABLED` or `ERROR`.'
                rule:
                    type: string
                    description: The name of the rule that matched, if it has one.
                error:
                    type: string
                    description: |-
                        With the reason `ERROR`: why this node cannot evaluate the flag. This happens if a region with
                         a later release wrote a rule that this node does not support.
                type:
                    type: string
                    description: |-
                        `boolean`, `string`, `integer`, `float` or `object`. A flag is of type `float` if any of its
                         variants has a fraction.
                override_expires:
                    type: string
                    description: Set if the result comes from an override of the responding region.
                    format: date-time
            description: FlagEvaluation is the result of one flag for a context.
        FlagRule:
            type: object
            properties:
                name:
                    type: string
                    description: |-
                        A label for the rule, which evaluation results include.
                         Limit: at most 63 bytes.
                when:
                    type: array
                    items:
                        $ref: '#/components/schemas/FlagCondition'
                    description: |-
                        The conditions, all of which must be true.
                         Default: every context matches.
                         Limit: at most 16 conditions.
                variant:
                    type: string
                    description: The variant to serve. Set either this field or `split`.
                split:
                    type: array
                    items:
                        $ref: '#/components/schemas/FlagShare'
                    description: |-
                        Divides the contexts between variants. The percentages must add up to 100.
                         Limit: at most 100 shares.
                split_by:
                    type: string
                    description: |-
                        The attribute that assigns a context to a share. A context without it does not match the rule.
                         Default: `targetingKey`.
                seed:
                    type: string
                    description: |-
                        Flags with the same seed assign a context to the same percentile.
                         Default: the name of the flag.
                         Limit: at most 128 bytes.
            description: FlagRule serves a variant, or a split between variants, to the contexts that match.
        FlagShare:
            type: object
            properties:
                variant:
                    type: string
                    description: |-
                        The variant to serve.
                         Required.
                percent:
                    type: number
                    description: |-
                        The percentage of contexts.
                         Limit: 0 to 100, with at most two decimal places.
                    format: double
            description: FlagShare is one part of a split.
        FormatResourcesRequest:
            type: object
            properties:
                resources:
                    type: array
                    items:
                        $ref: '#/components/schemas/Resource'
                    description: |-
                        The resources, which are not validated.
                         Limit: at most 100.
        FormatResourcesResponse:
            type: object
            properties:
                texts:
                    type: array
                    items:
                        type: string
                    description: One YAML document for each resource, without the fields that the server sets.
        Forward:
            type: object
            properties:
                hosts:
                    type: array
                    items:
                        type: string
                    description: |-
                        The server names (SNI) that select this entry on a `tls` or `passthrough` listener. Only one
                         entry can omit the field.
                         Default: all names that no other entry matches.
                         Limit: at most 100 entries of up to 253 characters.
                service:
                    type: string
                    description: |-
                        The destination service, in the gateway's namespace. Must be set unless `backends` is.
                         Limit: at most 63 characters.
                port:
                    type: string
                    description: |-
                        The named port of the service.
                         Default: the default port.
                         Limit: at most 63 characters.
                backends:
                    type: array
                    items:
                        $ref: '#/components/schemas/Backend'
                    description: |-
                        Splits the connections among several services by weight, instead of `service` and `port`.
                         Limit: at most 16 entries, without `region` or changes to headers.
                passthrough:
                    type: boolean
                    description: |-
                        Forwards these connections without terminating TLS. Only valid on a `tls` or `https` listener without
                         `clients` and `min_tls_version`.
                         Default: `false`.
            description: Forwards the connections of a listener to a service.
        Frontend:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                service:
                    type: string
                    description: |-
                        The service in the same namespace that receives the connections. It does not have to exist.
                         Default: the name of the frontend.
                         Limit: a DNS label of at most 63 characters.
                addresses:
                    type: array
                    items:
                        type: string
                    description: |-
                        The IPv4 and IPv6 addresses that callers connect to. If several frontends have the same address
                         and port, the one that was written last applies.
                         Required.
                         Limit: at most 16 unicast addresses, none of them loopback, link-local or virtual.
                ports:
                    type: array
                    items:
                        $ref: '#/components/schemas/FrontendPort'
                    description: |-
                        The TCP ports that callers connect to, on each of the addresses.
                         Required.
                         Limit: at most 128 entries.
                metadata:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Arbitrary key-value pairs, such as the controller that manages the frontend.
                         Limit: at most 64 entries.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written.
                         Output only.
            description: |-
                A frontend maps IP addresses and ports, such as those of a Kubernetes Service, to a service.
                 Transparent proxies in all namespaces of the tenant send connections for these addresses to the
                 service, so writing a frontend requires a permission on the whole tenant. A frontend is not
                 replicated to other regions.
        FrontendPort:
            type: object
            properties:
                port:
                    type: integer
                    description: |-
                        The port that callers connect to.
                         Required.
                         Limit: 1 to 65535, unique within the frontend.
                    format: uint32
                name:
                    type: string
                    description: |-
                        The name of the service's port that receives the connections.
                         Default: the service's default port.
                         Limit: a DNS label of at most 63 characters.
            description: FrontendPort maps a port of a frontend to a port of its service.
        Gateway:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                listeners:
                    type: array
                    items:
                        $ref: '#/components/schemas/GatewayListener'
                    description: |-
                        The ports on which the proxies listen.
                         Required.
                         Limit: 1 to 64 entries.
                proxies:
                    type: array
                    items:
                        type: string
                    description: |-
                        The proxies that may act as this gateway, identified by the names in their client certificates.
                         `*` matches every proxy in the namespace. The field must be set if a listener uses a
                         `certificate` resource, because the proxies receive its private key, or if `serves` refers to
                         another tenant, because they receive its instances. `proxy run -f` does not require it.
                         Default: every proxy in the namespace.
                         Limit: at most 1,000 entries of up to 253 characters.
                serves:
                    type: array
                    items:
                        $ref: '#/components/schemas/ServedHosts'
                    description: |-
                        Assigns hosts to other namespaces and tenants, whose routes then serve them. For each host, the
                         entry with the most specific pattern applies. Hosts that match no entry are served by the
                         gateway's own namespace.
                         Limit: at most 1,000 entries.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
                explicit_routes:
                    type: boolean
                    description: |-
                        Serves only the routes that name one of the gateway's listeners in `listeners`.
                         Default: `false`.
                backend_certificate:
                    type: string
                    description: |-
                        The name of a `certificate` resource that the proxies present to backends with `connection.tls`,
                         except for those of other tenants. Requires `proxies`.
                         Default: no client certificate.
                         Limit: at most 63 characters.
                backend_certificates:
                    type: array
                    items:
                        type: string
                    description: |-
                        The names of the `certificate` resources that a backend can select with `connection.tls.certificate`.
                         Requires `proxies`.
                         Limit: at most 256 entries of up to 63 characters.
            description: |-
                A gateway defines the listeners of the proxies that are started with its name
                 (`supercluster proxy run --gateway NAME`). The proxies serve the routes of the gateway's
                 namespace and, with `serves`, those of other namespaces.
        GatewayListener:
            type: object
            properties:
                name:
                    type: string
                    description: |-
                        The name of the listener, unique within the gateway.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                port:
                    type: integer
                    description: |-
                        The port number. Must be set unless `address` is a Unix socket.
                         Limit: 1 to 65535.
                    format: uint32
                protocol:
                    type: integer
                    description: |-
                        The protocol that clients use.
                         Default: `http`.
                    format: enum
                address:
                    type: string
                    description: |-
                        The IP address to bind. Use `::` for all IPv6 addresses. `unix:PATH` is a Unix socket in a
                         directory that the proxy's operator allows; it has no port.
                         Default: `0.0.0.0`.
                         Limit: at most 112 characters.
                certificates:
                    type: array
                    items:
                        $ref: '#/components/schemas/ServedCertificate'
                    description: |-
                        The server certificates. The proxy selects one by server name (SNI) and falls back to the
                         first. Must be set for `https` and `tls` unless `acme` is, and is not valid for other protocols.
                         Limit: at most 256 entries.
                http3:
                    type: boolean
                    description: |-
                        Also serves HTTP/3 on the UDP port with the same number, and advertises it in responses over
                         TCP. Only valid for `https`.
                         Default: `false`.
                clients:
                    allOf:
                        - $ref: '#/components/schemas/ClientCertificates'
                    description: Enables client certificate authentication (mutual TLS). Only valid for `https` and `tls`.
                redirect_https:
                    type: boolean
                    description: |-
                        Redirects every request to HTTPS. Only valid for `http`.
                         Default: `false`.
                forward:
                    type: array
                    items:
                        $ref: '#/components/schemas/Forward'
                    description: |-
                        The services that receive the connections. Must be set for `tls`, `passthrough`, `tcp` and
                         `udp`. For `https`, each entry needs `hosts` and `passthrough`.
                         Limit: at most 256 entries; 1 for `tcp` and `udp`.
                trusted_hops:
                    type: integer
                    description: |-
                        The number of proxies in front of this listener whose `x-forwarded-for` and `x-forwarded-proto`
                         headers are trusted. Only valid for `http` and `https`.
                         Default: `0`.
                         Limit: at most 16.
                    format: uint32
                proxy_protocol:
                    type: boolean
                    description: |-
                        Requires each connection to start with a PROXY protocol header of version 1 or 2, and takes the
                         client's address from it. Not valid for `udp` or with `http3`.
                         Default: `false`.
                trusted_networks:
                    type: array
                    items:
                        type: string
                    description: |-
                        The IP addresses or CIDR ranges of the proxies in front of this listener. Only they can state the
                         client's address, in `client_ip_header` or with the PROXY protocol. Cannot be combined with
                         `trusted_hops`.
                         Limit: at most 256 entries.
                client_ip_header:
                    type: string
                    description: |-
                        The header in which a trusted proxy sends the client's address, or `none` if it can state only the
                         scheme. Requires `trusted_networks`.
                         Default: `x-forwarded-for`.
                         Limit: at most 128 characters.
                allow_clients:
                    type: array
                    items:
                        type: string
                    description: |-
                        Closes connections from all addresses but these IP addresses and CIDR ranges. Not valid for `udp`.
                         Default: all addresses.
                         Limit: at most 256 entries.
                deny_clients:
                    type: array
                    items:
                        type: string
                    description: |-
                        Closes connections from these IP addresses and CIDR ranges, even if `allow_clients` lists them.
                         Not valid for `udp`.
                         Limit: at most 256 entries.
                normalize_slashes:
                    type: boolean
                    description: |-
                        Turns `%2F` and `%5C` into slashes and merges consecutive slashes in the path before routing.
                         Services and redirects receive the changed path. Only valid for `http` and `https`.
                         Default: `false`.
                drop_underscore_headers:
                    type: boolean
                    description: |-
                        Removes request headers whose names contain an underscore. Only valid for `http` and `https`.
                         Default: `false`.
                idle_timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        Closes a connection that has been idle for this long. `0s` disables the timeout, except for `udp`.
                         Default: `10m` for `http` and `https`, `1m` for `udp`, and otherwise `1h`.
                         Limit: 0s, or 1s to 720h (30 days).
                min_tls_version:
                    type: string
                    description: |-
                        The lowest accepted TLS version. Only valid for `https` and `tls`.
                         Default: `1.2`.
                         Limit: `1.2` or `1.3`.
                keep_slashes:
                    type: boolean
                    description: |-
                        Limits `normalize_slashes` to routing and policies: a service receives `%2F` and `//` as the client
                         sent them, unless the route rewrites the path or the query. `%5C` is then not a slash. Requires
                         `normalize_slashes`.
                         Default: `false`.
                max_connections:
                    type: integer
                    description: |-
                        The maximum number of open client connections at each proxy. Further connections wait in the
                         kernel's accept queue. Not valid for `udp`. Requires the built-in proxy.
                         Default: as many as the limit on open files allows.
                    format: uint32
                separate_hosts:
                    type: array
                    items:
                        type: string
                    description: |-
                        Exact host names, wildcards or `*`, whose requests must not share a connection. If the most specific
                         entry for the host of a request is not that for the server name (SNI) of its connection, the
                         response has status 421, and the client opens another connection. Only valid for `https`.
                         Limit: at most 256 entries of up to 253 characters.
                keep_header_case:
                    type: boolean
                    description: |-
                        Keeps the letter case of the header names in requests, such as `SOAPAction`, if both the client and the
                         instance use HTTP/1. For responses, set the same field of the service. Only valid for `http` and
                         `https`.
                         Default: `false`, so names are sent in lower case.
                expected_responses:
                    type: integer
                    description: |-
                        The number of datagrams with which the service answers each datagram of a client, such as `1` for DNS
                         or `0` for syslog. A session ends as soon as all have arrived. Only valid for `udp`. Requires the
                         built-in proxy.
                         Default: a session lasts until `idle_timeout`.
                         Limit: at most 65535.
                    format: uint32
                acme:
                    allOf:
                        - $ref: '#/components/schemas/ListenerACME'
                    description: |-
                        Obtains and renews a certificate for each host that the listener serves, in place of `certificates` or
                         beside them. Only valid for `https` and `tls`.
                client_cas:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Asks the clients of some server names (SNI) for a certificate. Each key is an exact name from
                         `separate_hosts`, and its value has the CA certificates in PEM format. An invalid certificate is rejected.
                         Clients without one are accepted, so routes must require the header `x-forwarded-client-cert`. Cannot be
                         combined with `clients` or `http3`.
                         Limit: at most 256 entries.
            description: A port on which the proxies of a gateway listen.
        GetApplySetResponse:
            type: object
            properties:
                member:
                    type: boolean
                    description: True if the resource is a member of the set.
                original:
                    type: boolean
                    description: True if this region owns the record, and it has existed ever since a run confirmed it.
                exists:
                    type: boolean
                    description: True if this region has a record of that name, or a copy of one.
                confirmed:
                    type: boolean
                    description: True if a run has confirmed the member.
        GetConfigResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                config:
                    $ref: '#/components/schemas/Config'
                json:
                    type: string
                    description: With `as_json`, the value as a JSON document. A text entry is a JSON string.
        GetDrainResponse:
            type: object
            properties:
                report:
                    $ref: '#/components/schemas/DrainReport'
        GetFederationResponse:
            type: object
            properties:
                region:
                    $ref: '#/components/schemas/Region'
                fingerprint:
                    type: string
                    description: The fingerprint of the region's CA. Empty if the region has no identity.
                incarnation:
                    type: string
                fence:
                    type: integer
                    format: enum
                fence_reason:
                    type: string
                    description: The reason for the current or most recent fence.
                fenced_at:
                    type: string
                    format: date-time
                peers:
                    type: array
                    items:
                        $ref: '#/components/schemas/Peer'
                quarantined:
                    type: string
                    description: The number of imported records that are stored but not visible.
                disagreements:
                    type: array
                    items:
                        $ref: '#/components/schemas/Disagreement'
                    description: Conflicts with other regions, such as namespaces for which they have a different home.
                healing:
                    allOf:
                        - $ref: '#/components/schemas/Healing'
                    description: |-
                        The result of the most recent healing. Absent if there has been none since this node became the
                         leader.
                reachability:
                    allOf:
                        - $ref: '#/components/schemas/Reachability'
                    description: The regions that this region can reach, and the regions that each of them reports as reachable.
                problems:
                    type: array
                    items:
                        $ref: '#/components/schemas/FederationProblem'
                    description: The states that need an operator.
                recovery:
                    allOf:
                        - $ref: '#/components/schemas/Recovery'
                    description: The progress of the healing. Absent unless the fence is FENCE_HEALING.
                grants:
                    type: array
                    items:
                        $ref: '#/components/schemas/MemberGrant'
                    description: The shared tenants and their members.
                group:
                    allOf:
                        - $ref: '#/components/schemas/GroupStatus'
                    description: The group that this region hosts. Absent if it hosts none.
        GetIssuerResponse:
            type: object
            properties:
                issuer:
                    $ref: '#/components/schemas/Issuer'
        GetKeyResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                kv:
                    $ref: '#/components/schemas/KeyValue'
        GetKeyRingResponse:
            type: object
            properties:
                tenant_key:
                    allOf:
                        - $ref: '#/components/schemas/KeyStatus'
                    description: The key of the tenant. Absent until its first secret is written.
                master_key:
                    allOf:
                        - $ref: '#/components/schemas/KeyStatus'
                    description: The master key. Absent until it is first needed.
                nodes:
                    type: array
                    items:
                        $ref: '#/components/schemas/SealStatus'
                    description: The state of each node that responded.
        GetLeaseResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                lease:
                    $ref: '#/components/schemas/Lease'
        GetLockResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                lock:
                    $ref: '#/components/schemas/Lock'
                session_lock:
                    allOf:
                        - $ref: '#/components/schemas/Lock'
                    description: |-
                        Set if a Consul session has acquired the key with this name, and the caller may get that key.
                         The two locks do not exclude each other.
        GetMeshCAResponse:
            type: object
            properties:
                trust_domain:
                    type: string
                    description: The trust domain of new certificates. Empty until the CA is first needed.
                authorities:
                    type: array
                    items:
                        $ref: '#/components/schemas/Authority'
                peers:
                    type: array
                    items:
                        $ref: '#/components/schemas/PeerTrust'
                leaf_ttl:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The lifetime of the certificates that the responding node issues.
                proxies:
                    type: integer
                    description: The number of connected proxies that have a workload certificate.
                    format: uint32
                waiting_for:
                    type: array
                    items:
                        type: string
                    description: The proxies, nodes and regions that a rotation is waiting for.
                deadline:
                    type: string
                    description: The time at which the published certificate becomes active even if some are still missing.
                    format: date-time
                next_rotation:
                    type: string
                    description: The time at which the next rotation starts automatically.
                    format: date-time
                warnings:
                    type: array
                    items:
                        type: string
        GetProxyResponse:
            type: object
            properties:
                proxies:
                    type: array
                    items:
                        $ref: '#/components/schemas/Proxy'
        GetReadinessResponse:
            type: object
            properties:
                regions:
                    type: array
                    items:
                        $ref: '#/components/schemas/RegionReadiness'
                    description: The responding region, followed by its peers by name.
                group:
                    allOf:
                        - $ref: '#/components/schemas/GroupStatus'
                    description: The group that stores the surviving namespaces. Absent if this region hosts none.
                problems:
                    type: array
                    items:
                        $ref: '#/components/schemas/FederationProblem'
                    description: The problems of that group.
        GetRegionTrafficResponse:
            type: object
            properties:
                flows:
                    type: array
                    items:
                        $ref: '#/components/schemas/RegionFlow'
                capacities:
                    type: array
                    items:
                        $ref: '#/components/schemas/RegionCapacity'
                    description: The regions that have instances of services with a capacity.
                warnings:
                    type: array
                    items:
                        type: string
                    description: The regions whose callers are missing, and why.
        GetResourceResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                resource:
                    $ref: '#/components/schemas/Resource'
        GetRouteResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                route:
                    $ref: '#/components/schemas/Route'
        GetServiceGraphResponse:
            type: object
            properties:
                edges:
                    type: array
                    items:
                        $ref: '#/components/schemas/GraphEdge'
                window:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The period that the counts cover.
                missing_nodes:
                    type: array
                    items:
                        type: string
                    description: The nodes that did not respond, whose calls are missing.
                truncated:
                    type: boolean
                    description: True if edges were left out because of a limit.
        GetServiceResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                service:
                    allOf:
                        - $ref: '#/components/schemas/Service'
                    description: The service definition, or the defaults if `defined` is false.
                defined:
                    type: boolean
                instances:
                    type: array
                    items:
                        $ref: '#/components/schemas/Instance'
                summaries:
                    type: array
                    items:
                        $ref: '#/components/schemas/RegionSummary'
                    description: |-
                        The capacity summaries from the regions that export them. If a region also exports its
                         instances, they appear in `instances` as well.
                next_page_token:
                    type: string
                    description: The token for the next page of `instances`. Empty on the last page.
        GetStatusResponse:
            type: object
            properties:
                region:
                    type: string
                region_id:
                    type: string
                    description: The 16-byte ID of the region, in hexadecimal.
                node:
                    type: string
                version:
                    type: string
                leader:
                    type: string
                    description: The current leader. Empty if none is known.
                term:
                    type: string
                applied_index:
                    type: string
                revision:
                    type: string
                    description: |-
                        The current revision of shard 1 (data). `compacted_revision` and `purged_revision` delimit its
                         retained history.
                compacted_revision:
                    type: string
                purged_revision:
                    type: string
                age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The time since the node last confirmed that it was up to date.
                alarms:
                    type: array
                    items:
                        type: string
                keys:
                    type: string
                bytes:
                    type: string
                started:
                    type: string
                    format: date-time
                dev:
                    type: boolean
                proxies:
                    type: integer
                    format: uint32
                feature_level:
                    type: integer
                    description: |-
                        The feature level of the region. Features of a higher level are rejected until every node
                         supports them. The level never decreases.
                    format: uint32
                state_hash:
                    type: string
                    description: |-
                        The hash of the state at `revision` and `applied_index`, in hexadecimal, if requested. It is
                         the same on every member at the same applied index, and in a backup of that state.
                content_hash:
                    type: string
                    description: |-
                        The hash of the region's data, in hexadecimal, if requested. It is the same in a backup and,
                         until the next write, in a region restored from that backup. It excludes the state of the log,
                         alarms, fence and channels.
                backup:
                    $ref: '#/components/schemas/BackupStatus'
                leaderless:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long the node has been without a leader. Absent if it has one. A region without a leader
                         does not accept writes.
                dead_nodes:
                    type: array
                    items:
                        type: string
                    description: The names of the nodes with which this node has had no contact for 2s.
                certificates:
                    type: array
                    items:
                        $ref: '#/components/schemas/Certificate'
                    description: The certificates that an operator must renew. Empty without TLS and a region identity.
                version_level:
                    type: integer
                    description: The highest feature level that this node's version supports.
                    format: uint32
                nodes_behind:
                    type: array
                    items:
                        type: string
                    description: |-
                        The names of the nodes that keep the region below `version_level` because they run an earlier
                         version or have not started yet.
                manual_finish:
                    type: boolean
                    description: |-
                        True if this node is configured with `upgrade.finish: manual`, so that only FinishUpgrade
                         raises the feature level.
                secrets:
                    allOf:
                        - $ref: '#/components/schemas/SecretsStatus'
                    description: Absent if the node's version does not report it.
        GetTenantQuotaResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                quota:
                    $ref: '#/components/schemas/TenantQuota'
        GetTimelineResponse:
            type: object
            properties:
                events:
                    type: array
                    items:
                        $ref: '#/components/schemas/TimelineEvent'
                    description: The events, oldest first.
                truncated:
                    type: boolean
                    description: True if older events of the period may have been omitted.
                gaps:
                    type: array
                    items:
                        $ref: '#/components/schemas/TimelineGap'
                    description: The periods that no reachable node has recorded, oldest first.
                since:
                    type: string
                    description: The start of the period that the response covers.
                    format: date-time
        GetTrafficHistoryResponse:
            type: object
            properties:
                points:
                    type: array
                    items:
                        $ref: '#/components/schemas/TrafficPoint'
                    description: |-
                        One point per interval, oldest first, from the first interval with requests to the last
                         complete one. Empty if no requests were reported.
                step:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The length of an interval.
                start:
                    type: string
                    description: |-
                        The start of the available history. It is less than 15 minutes ago if a node has reached its
                         memory limit.
                    format: date-time
                silent_nodes:
                    type: array
                    items:
                        type: string
                    description: The nodes that did not respond. The traffic that was reported to them is missing.
                report_interval:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The longest time between two reports of a connected proxy. An interval is complete only that
                         long after its end.
        GetTrustBundleResponse:
            type: object
            properties:
                bundles:
                    type: array
                    items:
                        $ref: '#/components/schemas/TrustBundle'
                version:
                    type: string
                    description: Changes with `bundles` and `authority`.
                authority:
                    type: string
                    description: The ID of the authority that signs new certificates.
        GoogleProtobufValue:
            description: Represents a dynamically typed value which can be either null, a number, a string, a boolean, a recursive struct value, or a list of values.
        GrantLeaseRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                ttl:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: 'Limit: 1s to 9,000,000,000s.'
                id:
                    type: string
                    description: With 0, the server chooses the ID.
                keep_keys:
                    type: boolean
                    description: |-
                        Detaches the keys instead of deleting them when the lease ends. Such a lease cannot hold a lock.
                         Limit: at most 64 keys, with values of at most 256 KiB.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        GrantLeaseResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                lease:
                    $ref: '#/components/schemas/Lease'
        GraphEdge:
            type: object
            properties:
                source:
                    type: string
                    description: |-
                        The caller, written like the source of an intention in the destination's namespace, without a
                         region. Empty for callers without a certificate.
                source_tenant:
                    type: string
                source_namespace:
                    type: string
                source_region:
                    type: string
                source_id:
                    type: string
                    description: The SPIFFE ID of the caller.
                namespace:
                    type: string
                    description: The namespace of the destination.
                destination:
                    type: string
                protocol:
                    type: integer
                    format: enum
                encrypted:
                    type: boolean
                    description: True if the calls used mutual TLS.
                allowed:
                    type: string
                denied:
                    type: string
                audited:
                    type: string
                    description: The number of allowed calls that `audit` logged.
                rate:
                    type: number
                    description: Calls per second.
                    format: double
                last_seen:
                    type: string
                    format: date-time
                responses:
                    allOf:
                        - $ref: '#/components/schemas/GraphResponses'
                    description: |-
                        The errors and latency of the allowed requests. Absent if they are unknown, as for TCP, or if no
                         allowed request has ended.
            description: 'GraphEdge counts the calls from one caller to one service: requests for HTTP, and connections for TCP.'
        GraphResponses:
            type: object
            properties:
                count:
                    type: string
                    description: The number of requests that were measured.
                errors:
                    type: string
                    description: The requests that ended with a 5xx status, with a gRPC server error, or without a response.
                error_percent:
                    type: number
                    description: '`errors` as a percentage of `count`.'
                    format: double
                p50:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The median duration of a request, estimated from `times`. Absent if it is unknown.
                p99:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The 99th percentile of the duration. Absent if it is unknown.
                times:
                    type: array
                    items:
                        type: number
                        format: double
                    description: The number of requests by duration, in the same buckets as `Traffic.times`.
            description: GraphResponses describes how the allowed requests of an edge ended.
        Group:
            type: object
            properties:
                members:
                    type: array
                    items:
                        type: string
                    description: The IDs of the member regions, including the witness and those that are joining.
                witness:
                    type: string
                    description: The ID of the member that has one voter and hands over leadership. Empty if there is none.
                created:
                    type: string
                    description: Of two groups that store no namespace, a region hosts the newer one.
                    format: date-time
                joining:
                    type: array
                    items:
                        type: string
                    description: The IDs of the members that have no voter yet. The group's leader empties it when a change of the members ends.
                leaving:
                    type: array
                    items:
                        type: string
                    description: The IDs of the former members that may still have replicas. It is emptied together with `joining`.
                version:
                    type: string
                    description: Increases with each change of this message, and with each restore of the group.
            description: |-
                Marks a region document as that of a group: a store whose replicas run inside the servers of
                 several regions.
        GroupMember:
            type: object
            properties:
                region:
                    type: string
                region_id:
                    type: string
                witness:
                    type: boolean
                replicas:
                    type: array
                    items:
                        $ref: '#/components/schemas/GroupReplica'
                change:
                    type: string
                    description: '`joining` or `leaving` while the members change, and otherwise empty.'
            description: A region that hosts replicas of the group.
        GroupReplica:
            type: object
            properties:
                node:
                    type: string
                role:
                    type: string
                    description: One of `voter`, `standby`, `replica`, `joining` and `leaving`.
                alive:
                    type: boolean
                    description: Whether the reporting server has heard from it recently.
                leader:
                    type: boolean
            description: The replica of the group in one server.
        GroupStatus:
            type: object
            properties:
                name:
                    type: string
                    description: The name under which the group is listed as the home of its namespaces.
                id:
                    type: string
                members:
                    type: array
                    items:
                        $ref: '#/components/schemas/GroupMember'
                preferred:
                    type: string
                    description: The region that leads while it is healthy.
                available:
                    type: boolean
                    description: Whether this server has a replica that is in contact with a leader.
                survives_loss:
                    type: boolean
                    description: Whether a majority of the voters would still respond after the loss of any one region.
                namespaces:
                    type: array
                    items:
                        $ref: '#/components/schemas/SurvivingNamespace'
                replica_error:
                    type: string
                    description: Why this server has no running replica. The members then have no replicas listed.
                waiting:
                    type: string
                    description: What a change of the members is waiting for.
            description: The group as the replica of one server sees it.
        HTTPRule:
            type: object
            properties:
                prefix:
                    type: string
                    description: |-
                        Matches whole path segments: `/api` matches `/api` and `/api/v1`, but not `/apiary`.
                         Limit: at most 1,024 characters.
                path:
                    type: string
                    description: |-
                        Matches the exact path, excluding the query string.
                         Limit: at most 1,024 characters.
                regex:
                    type: string
                    description: |-
                        Matches the entire path, excluding the query string, against an RE2 regular expression.
                         Limit: at most 1,024 characters and 1,000 compiled instructions.
                methods:
                    type: array
                    items:
                        type: string
                    description: |-
                        Matches any of these HTTP methods. They are stored in upper case.
                         Default: all methods.
                         Limit: at most 16 entries of up to 32 characters.
                headers:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Matches headers with exactly these values. Header names are case-insensitive.
                         Limit: at most 16 entries; names up to 128 bytes, values up to 1,024 bytes.
                header_patterns:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Matches the entire value of each header against an RE2 regular expression.
                         Limit: at most 16 entries; names up to 128 bytes, values up to 1,024 bytes.
            description: |-
                The conditions that a request must meet. At least one must be set, and at most one of `prefix`,
                 `path` and `regex`. Paths are normalized before they are compared.
        Hash:
            type: object
            properties:
                header:
                    type: string
                    description: |-
                        The name of the request header to hash. `:path` is the path with its query string, and
                         `:authority` is the host.
                         Limit: at most 128 characters.
                cookie:
                    type: string
                    description: |-
                        The name of the cookie to hash.
                         Limit: at most 256 characters.
                ttl:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        Makes the proxy set the cookie, with this lifetime, if a request does not have it. `0s` creates
                         a session cookie. If omitted, the service must set the cookie. Requires `cookie`.
                         Limit: at most 87600h (10 years).
                source:
                    type: boolean
                    description: |-
                        Hashes the client's IP address.
                         Default: `false`.
                persistent:
                    type: boolean
                    description: |-
                        Makes the cookie name an instance, so that a session stays there when instances are added. Requires
                         `ttl`. Envoy hashes the cookie instead.
                         Default: `false`.
            description: |-
                The request attribute that is hashed for session affinity. The first of `header`, `cookie` and
                 `source` that a request has is used. At least one must be set.
        HeaderChange:
            type: object
            properties:
                remove:
                    type: array
                    items:
                        type: string
                    description: |-
                        The names of the headers to remove.
                         Limit: at most 64 entries.
                set:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Headers to set. Each replaces all existing values of that header.
                         Limit: at most 64 entries; names up to 128 bytes, values up to 4,096 bytes.
                add:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Headers to append after any existing values.
                         Limit: at most 64 entries; names up to 128 bytes, values up to 4,096 bytes.
                set_template:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Like `set`, but each value is a template with variables, such as `${client_ip}`. A header whose
                         value comes out empty is removed. The server also lists these request headers in `remove`.
                         Limit: at most 64 entries; names up to 128 bytes, values up to 4,096 bytes.
                add_template:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Like `add`, but each value is a template. An empty value is not added.
                         Limit: at most 64 entries; names up to 128 bytes, values up to 4,096 bytes.
                replace:
                    type: array
                    items:
                        $ref: '#/components/schemas/HeaderReplacement'
                    description: |-
                        Replaces text in header values, such as an internal host name in `location`.
                         Limit: at most 16 entries.
                skip_errors:
                    type: array
                    items:
                        type: string
                    description: |-
                        The names of the headers that this policy does not set or add in responses with status 400 or
                         above. Only valid for responses.
                         Limit: at most 64 entries.
            description: |-
                Header changes, applied in the order `remove`, `replace`, `set`, `add`. Changes from several
                 policies are merged by header name. Names are case-insensitive. Values are literal, except in
                 templates. `host`, `content-length`, pseudo-headers and hop-by-hop headers cannot be changed.
        HeaderReplacement:
            type: object
            properties:
                name:
                    type: string
                    description: |-
                        The name of the header.
                         Required.
                         Limit: at most 128 characters.
                find:
                    type: string
                    description: |-
                        The text that the value must start with.
                         Required.
                         Limit: at most 1,024 characters.
                with:
                    type: string
                    description: |-
                        The text that replaces it, as a template.
                         Limit: at most 1,024 characters.
                anywhere:
                    type: boolean
                    description: |-
                        Replaces the first occurrence of `find` anywhere in the value.
                         Default: `false`.
            description: A replacement of text in each value of a header. The first entry for the header that matches applies.
        Healing:
            type: object
            properties:
                at:
                    type: string
                    format: date-time
                restored:
                    type: string
                kept:
                    type: string
                    description: |-
                        The number of records that were kept because they had been changed locally in the meantime.
                         `kept_names` lists at most 100 of them.
                kept_names:
                    type: array
                    items:
                        type: string
                unreachable:
                    type: array
                    items:
                        type: string
                    description: The channels that no peer could restore.
                lost:
                    type: array
                    items:
                        type: string
                    description: |-
                        Human-readable descriptions of the data that no reachable peer could provide: unreachable
                         regions, namespaces that are not federated or not known here to be federated, and channels
                         created after the restored state.
                revision:
                    type: string
                    description: The revision at which healing started.
                seen_revision:
                    type: string
                    description: The highest revision of this region that a peer had seen.
                incomplete:
                    type: boolean
                    description: True if the healing ended early, for example with `region unfence`. A copy may then have been recovered only in part.
            description: |-
                Healing describes the records that a region recovered from its peers after it detected that it
                 was running on outdated data.
        HeartbeatRequest:
            type: object
            properties:
                targets:
                    type: array
                    items:
                        $ref: '#/components/schemas/HeartbeatTarget'
        HeartbeatResponse:
            type: object
            properties:
                unknown:
                    type: array
                    items:
                        type: integer
                        format: uint32
                    description: |-
                        The indexes of the targets that are not registered or have no such TTL check. The client should
                         register them again with a TTL check.
        HeartbeatTarget:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                service:
                    type: string
                instance:
                    type: string
                check:
                    type: string
                    description: |-
                        The ID of the check.
                         Default: every TTL check of the instance.
                health:
                    type: integer
                    description: |-
                        The status that the instance reports.
                         Default: passing.
                    format: enum
                output:
                    type: string
            description: HeartbeatTarget identifies the TTL check to renew.
        HomeChange:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                prefix:
                    type: string
                from:
                    type: string
                    description: The names of the former and the new home.
                to:
                    type: string
                kind:
                    type: string
                    description: One of `move`, `takeover`, `forced-takeover` and `adoption`.
                state:
                    type: string
                    description: One of `done`, `in-progress` and `stalled`.
                time:
                    type: string
                    description: When the change was requested, and by whom.
                    format: date-time
                principal:
                    type: string
            description: HomeChange is a move or a takeover of a placement, as far as the responding region knows of it.
        Identity:
            type: object
            properties:
                name:
                    type: string
                    description: The name in logs and history, such as `shop/token:ci` or `oidc:corporate/USER`.
                tenant:
                    type: string
                    description: |-
                        The tenant of a named token, or `*`. Only the bindings of that tenant apply. Empty for other
                         callers, whom any binding can select.
                subjects:
                    type: array
                    items:
                        $ref: '#/components/schemas/Subject'
                    description: The subjects that select this caller. A region subject has the region's ID as its name.
                shared:
                    allOf:
                        - $ref: '#/components/schemas/SharedToken'
                    description: Set if the caller has a token that names other regions.
                forwarder:
                    type: string
                    description: The ID of the region that authenticated the shared token and forwarded the call, if any.
            description: Identity is an authenticated caller, as bindings see it.
        Instance:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                service:
                    type: string
                    description: |-
                        The name of the service. `global`, `ns` and `service` are reserved.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                id:
                    type: string
                    description: |-
                        The ID of the instance, unique within the service and region. It can contain letters, digits
                         and the characters `-._:@+~`.
                         Default: `ADDRESS-PORT`.
                         Limit: at most 128 characters.
                address:
                    type: string
                    description: |-
                        The IPv4 or IPv6 address, or a host name. Proxies resolve a host name themselves, and DNS returns
                         it as a CNAME record. `unix:PATH` is a Unix socket on the host of each proxy, in a directory that
                         the proxy's operator allows; it has no port.
                         Required.
                         Limit: at most 253 characters.
                port:
                    type: integer
                    description: |-
                        The default port. Only a Unix socket or an instance from Consul can have none. Proxies do not
                         receive the latter.
                         Required.
                         Limit: 1 to 65535.
                    format: uint32
                ports:
                    type: object
                    additionalProperties:
                        type: integer
                        format: uint32
                    description: |-
                        Additional ports, as a map from port name to number. They override the numbers in the service
                         definition.
                         Limit: at most 32 entries; ports 1 to 65535.
                zone:
                    type: string
                    description: |-
                        The availability zone, used for zone-aware load balancing. It cannot contain spaces or slashes.
                         Limit: at most 63 characters.
                weight:
                    type: integer
                    description: |-
                        The load balancing weight, relative to the other instances.
                         Default: `100`.
                         Limit: 1 to 65535.
                    format: uint32
                tags:
                    type: array
                    items:
                        type: string
                    description: |-
                        Labels by which lookups can filter instances.
                         Limit: at most 256 entries of up to 4,096 bytes, and 64 KiB in total.
                metadata:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Arbitrary key-value pairs.
                         Limit: at most 64 entries; keys up to 128 bytes, values up to 4,096 bytes.
                draining:
                    type: boolean
                    description: |-
                        Marks the instance as shutting down. It receives no new requests, and requests in flight can
                         complete.
                         Default: `false`.
                checks:
                    type: array
                    items:
                        $ref: '#/components/schemas/Check'
                    description: |-
                        The health checks. An instance without checks is always passing. Each check is stored as a
                         separate record.
                         Limit: at most 16 entries.
                region:
                    type: string
                    description: |-
                        The region in which the instance is registered.
                         Output only.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                health:
                    type: integer
                    description: |-
                        The worst status among the checks. It is ignored in a request, except for the instances that `apply`
                         writes for a route's `to`: with `passing`, their new checks pass until the first result.
                         Output only.
                    format: enum
                check_status:
                    type: array
                    items:
                        $ref: '#/components/schemas/CheckStatus'
                    description: |-
                        The status of each check.
                         Output only.
                drain_until:
                    type: string
                    description: |-
                        The time at which a draining instance is removed, according to the clock of the node that
                         marked it.
                         Output only.
                    format: date-time
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
                deregister_after:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        Removes the instance after it has been critical continuously for this long. Requires at least
                         one check. As a safeguard, nothing is removed if at least 3 instances, making up a third of the
                         service or of the region, would be removed within one minute. The safeguard does not apply to
                         an instance whose address and port were registered again later in the same service.
                         Default: never.
                         Limit: 10s to 720h (30 days).
                sidecar_port:
                    type: integer
                    description: |-
                        The port on which the instance's sidecar accepts calls from the mesh. Proxies connect to this
                         port. DNS, lookups and health checks still use `port`. It must differ from all other ports of the
                         instance.
                         Default: the instance has no sidecar.
                         Limit: at most 65535.
                    format: uint32
                proxyless:
                    type: boolean
                    description: |-
                        Marks an xDS-enabled gRPC server, which terminates mutual TLS on `port` itself. Only callers with
                         a workload identity can reach it. Cannot be combined with `sidecar_port`.
                         Default: `false`.
                node:
                    type: string
                    description: |-
                        The catalog node that hosts the instance: the ID of an instance of the service `catalog-nodes` in
                         the same namespace and region. The instance is never healthier than its node.
                         Default: no node.
                         Limit: at most 128 characters.
                consul:
                    allOf:
                        - $ref: '#/components/schemas/ConsulService'
                    description: The parts of a registration through the Consul API that have no native field.
                consul_node:
                    allOf:
                        - $ref: '#/components/schemas/ConsulNode'
                    description: The details of a catalog node. Only valid for instances of the service `catalog-nodes`.
                backup:
                    type: boolean
                    description: |-
                        Marks a backup instance, which receives traffic only while no other instance of the service in
                         its region is healthy.
                         Default: `false`.
                backup_order:
                    type: integer
                    description: |-
                        The order among backup instances. Only the healthy backups with the lowest value receive traffic.
                         Requires `backup`.
                         Default: `0`.
                         Limit: at most 15.
                    format: uint32
                origin:
                    allOf:
                        - $ref: '#/components/schemas/InstanceOrigin'
                    description: |-
                        The discovery resource that imported the instance. Absent for other instances.
                         Output only.
                handover:
                    type: boolean
                    description: |-
                        True while the instance is drained by its own process, so that another process with the same ID
                         may take over.
                         Output only.
                identity:
                    type: string
                    description: |-
                        The service of the same namespace that the instance's sidecar runs as, if that is not `service`.
                         One sidecar then serves the instances with this ID in several services. Requires `sidecar_port`
                         and the permission to register an instance with this ID in that service too.
                         Default: the sidecar runs as `service`.
                         Limit: a DNS label of at most 63 characters.
            description: |-
                An instance is one running copy of a service, with its address and health checks. It belongs to
                 the region in which it is registered. Registering the same ID again replaces the instance and its
                 checks.
        InstanceOrigin:
            type: object
            properties:
                discovery:
                    type: string
                    description: The name of the discovery resource, in the instance's namespace.
                provider:
                    type: string
                    description: 'The type of the source: `kubernetes`, `consul`, `etcd` or `dns`.'
                object:
                    type: string
                    description: The object in the source that describes the instance, such as a pod or a key.
            description: The origin of an imported instance.
        Intention:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace of the resource and of its destination.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                source:
                    type: string
                    description: |-
                        The caller, as `[[TENANT/]NAMESPACE/]NAME[@REGION]`. The name is a service, `gateway:GATEWAY`, or
                         `*`. For example, `web` is a service of this namespace in any region, `prod/*` is every workload of
                         the namespace `prod`, and `web@dc2` is `web` in one region. `*` alone also covers callers without a
                         certificate.
                         Required.
                         Limit: at most 280 characters.
                destination:
                    type: string
                    description: |-
                        The service that is called, in the intention's namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                action:
                    type: integer
                    description: |-
                        The effect on the calls that match.
                         Required.
                    format: enum
                http:
                    type: array
                    items:
                        $ref: '#/components/schemas/HTTPRule'
                    description: |-
                        Limits the intention to the requests that match any of these rules. Not valid if the destination
                         has a TCP port.
                         Default: all requests and connections.
                         Limit: at most 32 entries.
                description:
                    type: string
                    description: |-
                        A free-form description.
                         Limit: at most 1,024 bytes.
                consul:
                    allOf:
                        - $ref: '#/components/schemas/ConsulIntention'
                    description: The parts of an intention from the Consul API that have no native field.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                origin:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy. Other kinds call this
                         field `source`.
                         Output only.
            description: |-
                An intention allows or denies the calls from a source to a service. The sidecars of the
                 destination enforce it. Of the intentions that match a call, the one with the most specific source
                 decides, and `deny` wins a tie. If none matches, the `default_action` of the mesh policies decides.
        Invitation:
            type: object
            properties:
                region_id:
                    type: string
                region:
                    type: string
                addresses:
                    type: array
                    items:
                        type: string
                fingerprint:
                    type: string
                secret:
                    type: string
                    format: bytes
                expires:
                    type: string
                    format: date-time
                ca_certificates:
                    type: array
                    items:
                        type: string
                        format: bytes
                    description: The region's CA certificates, in DER format. `fingerprint` refers to the first one.
                replaced_key:
                    type: string
                    description: |-
                        For an invitation with `replace_keys`: the public feed key that is replaced.
                         It is absent otherwise, because earlier releases reject an invitation with an unknown field.
                    format: bytes
                share:
                    allOf:
                        - $ref: '#/components/schemas/InvitationShare'
                    description: Set only in an invitation from InviteMember.
            description: Invitation is the content of the file that an operator transfers to the other region.
        InvitationShare:
            type: object
            properties:
                tenants:
                    type: array
                    items:
                        type: string
                    description: The names of the tenants in the inviting region.
            description: InvitationShare states what a region agrees to share by joining.
        InviteMemberRequest:
            type: object
            properties:
                tenants:
                    type: array
                    items:
                        type: string
                    description: |-
                        The tenants to share.
                         Limit: 1 to 64.
                lifetime:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long the invitation is valid.
                         Default: 10m.
                         Limit: at most 24h.
        InviteMemberResponse:
            type: object
            properties:
                invitation:
                    $ref: '#/components/schemas/Invitation'
                grants:
                    type: array
                    items:
                        $ref: '#/components/schemas/MemberGrant'
                placements:
                    type: array
                    items:
                        $ref: '#/components/schemas/Placement'
                    description: The placements that the call created.
                warnings:
                    type: array
                    items:
                        type: string
        IssueCertificateRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                service:
                    type: string
                csr:
                    type: string
                    description: A certificate signing request in PEM format. Only its public key is used.
        IssueCertificateResponse:
            type: object
            properties:
                id:
                    type: string
                    description: The SPIFFE ID.
                chain:
                    type: string
                    description: The certificate and its intermediates in PEM format.
                not_before:
                    type: string
                    format: date-time
                not_after:
                    type: string
                    format: date-time
                renew_after:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The time after which the caller should renew the certificate.
                authority:
                    type: string
                    description: The ID of the authority that signed it.
        Issuer:
            type: object
            properties:
                name:
                    type: string
                    description: |-
                        The name that bindings refer to, in `oidc.issuer` or `kubernetes.cluster`.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                type:
                    type: integer
                    description: 'Default: `ISSUER_TYPE_OIDC`.'
                    format: enum
                url:
                    type: string
                    description: |-
                        The exact value of the `iss` claim. Unless `keys` or `jwks_url` is set, it must be an https
                         URL that serves an OpenID Connect discovery document.
                         Required.
                         Limit: at most 512 bytes.
                audiences:
                    type: array
                    items:
                        type: string
                    description: |-
                        The `aud` claim must contain one of these values.
                         Required.
                         Limit: at most 16 entries.
                client_id:
                    type: string
                    description: |-
                        The ID of a public OAuth client, which enables interactive logins. It must be one of
                         `audiences`.
                public_client_secret:
                    type: string
                    description: |-
                        The secret that some providers assign even to public clients. ListLoginProviders reveals it to
                         anyone, so never use the secret of a confidential client.
                scopes:
                    type: array
                    items:
                        type: string
                    description: |-
                        The scopes that an interactive login requests in addition to `openid`.
                         Limit: at most 16 entries.
                redirect_url:
                    type: string
                    description: |-
                        The loopback URL that the provider redirects the browser to. Without a port, a free port is
                         used.
                         Default: `http://127.0.0.1/callback`.
                user_claim:
                    type: string
                    description: |-
                        The claim with the name of the user. A leading `/` makes a claim name a JSON pointer.
                         Default: `sub`.
                groups_claim:
                    type: string
                    description: |-
                        The claim with the groups of the user, a string or a list of strings.
                         Default: `groups`.
                required_claims:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        The claims that a JWT must have, and their values. A trailing `*` matches any suffix. If the
                         claim is a list, one of its elements must match.
                         Limit: at most 16 entries.
                ca:
                    type: string
                    description: |-
                        The PEM certificates of the CAs that issue the provider's TLS certificate.
                         Default: the CAs of the operating system.
                         Limit: at most 32 KiB.
                jwks_url:
                    type: string
                    description: The https URL of the key set, for an issuer without discovery.
                keys:
                    type: string
                    description: |-
                        Static public keys, as a JWKS document or in PEM format. If set, no keys are fetched.
                         Limit: at most 32 keys and 32 KiB.
                algorithms:
                    type: array
                    items:
                        type: string
                    description: |-
                        The accepted signature algorithms.
                         Default: RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384, ES512 and EdDSA.
                token_ttl:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The lifetime of the API tokens that Login issues.
                         Default: `12h` if `client_id` is set, otherwise `1h`.
                         Limit: 1s to 12h.
            description: An issuer is an identity provider, CI system or Kubernetes cluster whose JWTs a region accepts.
        JoinFederationRequest:
            type: object
            properties:
                invitation:
                    $ref: '#/components/schemas/Invitation'
                dry_run:
                    type: boolean
                    description: Checks the join and reports its effect, without changing anything or using the invitation.
        JoinFederationResponse:
            type: object
            properties:
                members:
                    type: array
                    items:
                        $ref: '#/components/schemas/JoinedMember'
                    description: The other members, starting with the inviting region.
                grants:
                    type: array
                    items:
                        $ref: '#/components/schemas/MemberGrant'
                placements:
                    type: array
                    items:
                        $ref: '#/components/schemas/Placement'
                    description: The placements of the shared tenants.
                warnings:
                    type: array
                    items:
                        type: string
                fingerprint:
                    type: string
                    description: The fingerprint of this region's CA.
        JoinedMember:
            type: object
            properties:
                region:
                    type: string
                region_id:
                    type: string
                fingerprints:
                    type: array
                    items:
                        type: string
                    description: The fingerprints of the member's CA certificates.
                confirmed:
                    type: boolean
                    description: True if the member has confirmed the join. The others are introduced when they are reachable.
            description: JoinedMember is another member, as a joining region sees it.
        Jwt:
            type: object
            properties:
                issuer:
                    type: string
                    description: |-
                        The exact value of the `iss` claim.
                         Required.
                         Limit: at most 1,024 characters.
                audiences:
                    type: array
                    items:
                        type: string
                    description: |-
                        The accepted audiences. The `aud` claim must contain at least one of them.
                         Default: any audience.
                         Limit: at most 16 entries of up to 1,024 characters.
                jwks:
                    type: string
                    description: |-
                        The public keys of the issuer, as a JWKS document in JSON. Cannot be combined with `keys`.
                         Limit: at most 64 KiB.
                keys:
                    allOf:
                        - $ref: '#/components/schemas/KeyService'
                    description: The location from which the public keys are fetched. Cannot be combined with `jwks`.
                header:
                    type: string
                    description: |-
                        A header to read instead of `authorization`. Its entire value is the token.
                         Limit: at most 128 characters.
                clock_skew:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The tolerated difference between the clocks of the issuer and the verifier.
                         Default: `1m`.
                         Limit: 1s to 10m.
            description: |-
                Validation of JSON Web Tokens, which clients send as `authorization: Bearer TOKEN`. A token must
                 be signed with RSA, ECDSA or Ed25519 and must have an `exp` claim. If neither `jwks` nor `keys`
                 is set, the keys are found by OpenID Connect discovery, and `issuer` must be an
                 HTTPS URL. If `supercluster auth` verifies the tokens, `jwt` and `login` together are limited to
                 9 KiB.
        KeepAliveLeasesRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                ids:
                    type: array
                    items:
                        type: string
                    description: 'Limit: 1 to 10,000 leases.'
        KeepAliveLeasesResponse:
            type: object
            properties:
                ended:
                    type: array
                    items:
                        type: string
                    description: The leases of the request that have ended. All others were renewed.
                ttl:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The shortest TTL of the leases that were renewed.
        KeyCompare:
            type: object
            properties:
                range:
                    allOf:
                        - $ref: '#/components/schemas/KeyRange'
                    description: With the target `lock`, `range.key` is the name of the lock.
                target:
                    type: integer
                    format: enum
                operator:
                    type: integer
                    format: enum
                number:
                    type: string
                    description: The operand for every target except `value`.
                value:
                    type: string
                    description: The operand for the target `value`.
                    format: bytes
            description: |-
                KeyCompare is a condition on every key of a range. A range without keys counts as one missing key, whose
                 numbers are 0 and whose value satisfies no comparison.
        KeyDelete:
            type: object
            properties:
                range:
                    $ref: '#/components/schemas/KeyRange'
                previous:
                    type: boolean
                    description: Returns the deleted keys.
            description: KeyDelete deletes keys.
        KeyEvent:
            type: object
            properties:
                type:
                    type: integer
                    format: enum
                kv:
                    allOf:
                        - $ref: '#/components/schemas/KeyValue'
                    description: For a deletion, only the key and the modify revision are set.
                previous:
                    $ref: '#/components/schemas/KeyValue'
            description: KeyEvent is a change of one key.
        KeyGet:
            type: object
            properties:
                range:
                    $ref: '#/components/schemas/KeyRange'
                limit:
                    type: integer
                    description: 0 is no limit.
                    format: uint32
                keys_only:
                    type: boolean
                count_only:
                    type: boolean
            description: KeyGet reads keys within a transaction. It sees the writes that precede it.
        KeyOp:
            type: object
            properties:
                put:
                    $ref: '#/components/schemas/KeyPut'
                delete:
                    $ref: '#/components/schemas/KeyDelete'
                get:
                    $ref: '#/components/schemas/KeyGet'
                txn:
                    $ref: '#/components/schemas/KeyTxn'
            description: KeyOp is an operation in a transaction.
        KeyPairRotation:
            type: object
            properties:
                algorithm:
                    type: string
                    description: |-
                        `ed25519`, `ecdsa-p256`, `ecdsa-p384`, `rsa-2048`, `rsa-3072` or `rsa-4096`.
                         Default: `ed25519`.
            description: KeyPairRotation writes the fields `private_key` and `public_key`, in PEM format.
        KeyPut:
            type: object
            properties:
                key:
                    type: string
                    description: 'Limit: a request has at most 2 MiB.'
                    format: bytes
                value:
                    type: string
                    format: bytes
                lease:
                    type: string
                    description: Attaches the key to a lease. 0 detaches it.
                keep_value:
                    type: boolean
                    description: Keeps the current value. The key must exist.
                keep_lease:
                    type: boolean
                    description: Keeps the current lease. The key must exist.
                previous:
                    type: boolean
                    description: Returns the version that is replaced.
            description: KeyPut writes a key.
        KeyRange:
            type: object
            properties:
                key:
                    type: string
                    format: bytes
                prefix:
                    type: boolean
                    description: Selects all keys that start with `key`, which may be empty.
                end:
                    type: string
                    description: Selects the keys from `key` up to, but not including, `end`.
                    format: bytes
                from_key:
                    type: boolean
                    description: Selects all keys from `key` on.
            description: |-
                KeyRange selects keys. Without `prefix`, `end` and `from_key`, it is the one key `key`. At most one of the
                 three can be set.
        KeyResult:
            type: object
            properties:
                kvs:
                    type: array
                    items:
                        $ref: '#/components/schemas/KeyValue'
                    description: The keys of a get, or the previous versions of a put or delete that asked for them.
                count:
                    type: string
                    description: The number of keys in the range of a get, or that a delete removed.
                more:
                    type: boolean
                    description: True if the limit of a get has left out keys.
                succeeded:
                    type: boolean
                    description: For a nested transaction, whether its comparisons were true.
                results:
                    type: array
                    items:
                        $ref: '#/components/schemas/KeyResult'
                    description: For a nested transaction, the results of its operations.
                truncated:
                    type: boolean
                    description: |-
                        True if `kvs` lacks keys, because they grew too large for a response while the transaction ran. Its
                         writes have been applied. List the keys at the revision of the response, or at the one before.
            description: KeyResult is the result of one operation.
        KeyService:
            type: object
            properties:
                service:
                    type: string
                    description: |-
                        A service in the policy's namespace, from which proxies fetch the keys.
                         Limit: at most 63 characters.
                port:
                    type: string
                    description: |-
                        The named port of the service.
                         Default: the default port.
                         Limit: at most 63 characters.
                path:
                    type: string
                    description: |-
                        The request path on `service`. It must start with `/`.
                         Default: `/.well-known/jwks.json`.
                         Limit: at most 1,024 characters.
                keep:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long fetched keys are cached.
                         Default: `5m`.
                         Limit: 10s to 24h.
                host:
                    type: string
                    description: |-
                        The Host header sent to `service`.
                         Default: the name of the service.
                         Limit: at most 253 characters.
                url:
                    type: string
                    description: |-
                        An HTTPS URL from which the keys are fetched. Cannot be combined with
                         `service`, `port`, `path` or `host`.
                         Limit: at most 1,024 characters.
            description: The location of an issuer's JWKS document. Set either `service` or `url`.
        KeyStatus:
            type: object
            properties:
                version:
                    type: string
                created:
                    type: string
                    format: date-time
                rekeying:
                    type: boolean
                    description: True while a rotation is unfinished.
                wrapped_by:
                    type: string
                    description: The file key or KMS key that encrypts the master key.
            description: KeyStatus describes the current version of a key.
        KeyTxn:
            type: object
            properties:
                compare:
                    type: array
                    items:
                        $ref: '#/components/schemas/KeyCompare'
                then:
                    type: array
                    items:
                        $ref: '#/components/schemas/KeyOp'
                    description: The operations to run if all comparisons are true.
                else:
                    type: array
                    items:
                        $ref: '#/components/schemas/KeyOp'
                    description: The operations to run otherwise.
            description: |-
                KeyTxn runs one of two lists atomically. All comparisons, including those of nested transactions, see
                 the keys as they were before the outermost one. A key can change only once.
        KeyValue:
            type: object
            properties:
                key:
                    type: string
                    format: bytes
                value:
                    type: string
                    format: bytes
                create_revision:
                    type: string
                modify_revision:
                    type: string
                version:
                    type: string
                    description: The number of writes since the key was created.
                lease:
                    type: string
                    description: The ID of the lease that the key is attached to, or 0.
                flags:
                    type: string
                    description: The flags that a Consul client has set, or the limit of a semaphore. Absent if they are 0.
            description: KeyValue is one version of a key.
        KindInfo:
            type: object
            properties:
                name:
                    type: string
                    description: The name in URLs, documents and roles, such as `backup-schedule`.
                title:
                    type: string
                    description: The name for headings, such as `Backup schedule`.
                plural:
                    type: string
                    description: The plural for sentences, such as `backup schedules`.
                scope:
                    type: string
                    description: 'What a resource belongs to: `namespace`, `tenant` or `region`.'
                verbs:
                    type: array
                    items:
                        type: string
                    description: The verbs that roles can allow for the kind.
                example:
                    type: string
                    description: |-
                        A short document to start a new resource from. It has no tenant or namespace, and is valid
                         except for placeholders of keys and certificates.
                field:
                    type: string
                    description: The field of Resource that holds the kind, such as `backup_schedule`.
                region_wide:
                    type: boolean
                    description: True if a resource can be region-wide, in which case its tenant is `*`.
                conditional_put:
                    type: boolean
                    description: True if PutResource and RollbackResource support `expect_revision` and `create_only`.
                conditional_delete:
                    type: boolean
                    description: True if DeleteResource supports `expect_revision`.
            description: KindInfo describes a kind of resource.
        KubernetesDiscovery:
            type: object
            properties:
                address:
                    type: string
                    description: |-
                        The URL of the API server. Must be set unless `in_cluster` is.
                         Limit: at most 2,048 characters.
                token_secret:
                    type: string
                    description: |-
                        The name of a secret in this namespace that holds a bearer token.
                         Use `NAME#FIELD` for a secret with several fields.
                         Limit: at most 512 characters.
                tls:
                    allOf:
                        - $ref: '#/components/schemas/DiscoveryTLS'
                    description: TLS settings for an `https` address.
                in_cluster:
                    type: boolean
                    description: |-
                        Uses the cluster in which the servers run, and the service account of their pods. The servers must
                         allow this with `discovery.in-cluster`, and the writer needs a region-wide credential.
                         Default: `false`.
                namespaces:
                    type: array
                    items:
                        type: string
                    description: |-
                        The Kubernetes namespaces to follow.
                         Default: all namespaces.
                         Limit: at most 64 entries.
                selector:
                    type: string
                    description: |-
                        A label selector for EndpointSlices, which have the labels of their Service.
                         Limit: at most 4,096 characters.
                qualify_names:
                    type: boolean
                    description: |-
                        Names each service `NAME-NAMESPACE`, so that Services of one name in several namespaces do not
                         conflict.
                         Default: `false`.
            description: A Kubernetes cluster. Each Service becomes a service, and each endpoint an instance.
        KubernetesSubject:
            type: object
            properties:
                cluster:
                    type: string
                    description: |-
                        The name of the cluster's issuer in this region.
                         Required.
                account:
                    type: string
                    description: |-
                        The service account, as `NAMESPACE/NAME`. `NAMESPACE/NAME/UID` selects only its tokens that are
                         bound to the pod with that UID.
                         Required.
            description: Selects a Kubernetes service account.
        Lease:
            type: object
            properties:
                id:
                    type: string
                    description: The CLI and etcd's tools show it in hex.
                ttl:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                remaining:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The time for which the lease lives at least, without another keep-alive.
                owner:
                    type: string
                    description: The caller that was granted the lease.
                key_count:
                    type: string
                    description: The number of attached keys.
                keys:
                    type: array
                    items:
                        type: string
                        format: bytes
                    description: The attached keys, if the request asked for them.
                keep_keys:
                    type: boolean
                    description: True if the keys are detached instead of deleted when the lease ends.
                session:
                    allOf:
                        - $ref: '#/components/schemas/LeaseSession'
                    description: Set if the lease belongs to a Consul session that the caller may read.
            description: Lease describes a lease.
        LeaseSession:
            type: object
            properties:
                id:
                    type: string
                name:
                    type: string
                node:
                    type: string
                no_ttl:
                    type: boolean
                    description: True if the session has no TTL. It ends when it is destroyed, or its node or a check fails.
            description: LeaseSession describes the Consul session that a lease belongs to.
        Limit:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                target:
                    allOf:
                        - $ref: '#/components/schemas/Target'
                    description: |-
                        The traffic that the policy applies to: a tenant, namespace, gateway, service or route.
                         Required.
                rates:
                    type: array
                    items:
                        $ref: '#/components/schemas/Rate'
                    description: |-
                        The rate limits. A request that exceeds any of them is rejected with status 429.
                         Limit: at most 8 entries.
                scope:
                    type: integer
                    description: |-
                        Where requests are counted.
                         Default: `local`.
                    format: enum
                cost:
                    type: integer
                    description: |-
                        The number of requests that one request counts as, in all rates of this tenant that apply to
                         it. It cannot exceed the burst of a rate in this policy.
                         Default: the cost of a more general policy, or `1`.
                         Limit: at most 1,000,000.
                    format: uint32
                on_error:
                    type: integer
                    description: |-
                        The action when the servers cannot count a request. `deny` responds with status 503. Requires
                         `scope: global`.
                         Default: `allow`.
                    format: enum
                timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long a proxy waits for the servers. Requires `scope: global`.
                         Default: `250ms`.
                         Limit: 10ms to 10s.
                connections:
                    allOf:
                        - $ref: '#/components/schemas/ConnectionLimit'
                    description: 'Limits concurrent requests and streams. Requires `scope: global`.'
                bandwidth:
                    allOf:
                        - $ref: '#/components/schemas/Bandwidth'
                    description: Limits the transfer rate of request and response bodies.
                tenants:
                    type: array
                    items:
                        type: string
                    description: |-
                        Restricts the policy to the hosts of these tenants. Only valid when the target is a gateway.
                         Default: all tenants.
                         Limit: at most 1,000 entries of up to 63 characters.
                locked:
                    type: array
                    items:
                        type: string
                    description: |-
                        The fields that policies with a more specific target cannot override. Only `cost` can be
                         overridden, so locking other fields has no effect.
                         Limit: at most 16 entries.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
                rollout:
                    allOf:
                        - $ref: '#/components/schemas/Rollout'
                    description: |-
                        Rolls out a new version of the policy in stages.
                         Default: all proxies receive it at once.
                status:
                    type: integer
                    description: |-
                        The status of the response to a request that exceeds a rate. The most specific policy that sets it
                         decides for all local rates. Only valid with `rates` and `scope: local`.
                         Default: `429`.
                         Limit: 400 to 599.
                    format: uint32
            description: |-
                A limit policy restricts request rates, concurrent connections and bandwidth. At least one of
                 `rates`, `connections`, `bandwidth` and `cost` must be set. Limits do not override each other:
                 every limit that applies to a request is enforced. A target can have up to 8 limit policies, not
                 counting those that set `tenants`.
        Link:
            type: object
            properties:
                region:
                    type: string
                region_id:
                    type: string
                state:
                    type: string
                    description: One of `connecting`, `up`, `stalled` and `refused`.
                since:
                    type: string
                    format: date-time
                address:
                    type: string
                server:
                    type: string
                round_trip:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                bytes_in:
                    type: string
                bytes_out:
                    type: string
                connections:
                    type: integer
                    format: uint32
                attempts:
                    type: string
                stalls:
                    type: string
                last_error:
                    type: string
                protocol:
                    type: integer
                    format: uint32
                feature_level:
                    type: integer
                    format: uint32
        LinkAccess:
            type: object
            properties:
                accept:
                    type: boolean
                    description: Whether shared tokens, roles, bindings and certificates take effect.
                ceiling_verbs:
                    type: array
                    items:
                        type: string
                    description: |-
                        The verbs of the ceiling, or `*` for all.
                         Default: all except `reveal` and `assume`.
                ceiling_kinds:
                    type: array
                    items:
                        type: string
                    description: |-
                        The kinds of the ceiling, or `*` for all. Certificates are accepted if it has `certificate`.
                         Default: all except `role`, `binding`, `token`, `etcd-user`, `vault-path`, `consul-acl` and `audit`.
            description: |-
                LinkAccess is what a tenant link accepts from its region. The ceiling limits shared tokens to
                 every combination of its verbs and kinds.
        LinkTenantRequest:
            type: object
            properties:
                tenant:
                    type: string
                region:
                    type: string
                remote:
                    type: string
                    description: |-
                        The UID of the tenant in the other region, in hexadecimal, or its name as last reported by that
                         region. Empty if `remove` is set.
                remove:
                    type: boolean
                access:
                    allOf:
                        - $ref: '#/components/schemas/LinkAccess'
                    description: |-
                        Whether the tenant accepts the tokens, roles, bindings and certificates that the region shares.
                         If it is not set, an existing link keeps its setting, and a new one accepts nothing.
        LinkTenantResponse:
            type: object
            properties:
                warnings:
                    type: array
                    items:
                        type: string
                    description: If `remove` is set, warnings as in RemovePeerResponse.
        ListAccessObjectsResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                objects:
                    type: array
                    items:
                        $ref: '#/components/schemas/AccessObject'
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
        ListApplySetResponse:
            type: object
            properties:
                members:
                    type: array
                    items:
                        $ref: '#/components/schemas/ApplySetMember'
                    description: Up to 1,000 members, in no particular order. They may have been deleted.
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
        ListAuditEntriesResponse:
            type: object
            properties:
                entries:
                    type: array
                    items:
                        $ref: '#/components/schemas/AuditEntry'
                next_page_token:
                    type: string
                    description: Empty on the last page.
                follow_token:
                    type: string
                    description: |-
                        The page token that lists, oldest first, the entries that were recorded after this listing. It
                         is set on the last page, or on the first page with `newest_first`.
                warnings:
                    type: array
                    items:
                        $ref: '#/components/schemas/AuditWarning'
                    description: The nodes whose entries are missing or not on disk.
        ListChannelsResponse:
            type: object
            properties:
                channels:
                    type: array
                    items:
                        $ref: '#/components/schemas/ChannelStatus'
        ListConfigHistoryResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                versions:
                    type: array
                    items:
                        $ref: '#/components/schemas/ConfigVersion'
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
        ListConfigsResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                configs:
                    type: array
                    items:
                        $ref: '#/components/schemas/Config'
                count:
                    type: string
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
        ListDiscoveryStatusResponse:
            type: object
            properties:
                providers:
                    type: array
                    items:
                        $ref: '#/components/schemas/DiscoveryStatus'
                    description: The providers, sorted by name.
                node:
                    type: string
                    description: The node that follows the sources, which is the leader.
        ListDrainsResponse:
            type: object
            properties:
                drains:
                    type: array
                    items:
                        $ref: '#/components/schemas/Drain'
                    description: The newest first.
        ListFirewallEventsResponse:
            type: object
            properties:
                events:
                    type: array
                    items:
                        $ref: '#/components/schemas/FirewallEvent'
        ListInstancesResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                instances:
                    type: array
                    items:
                        $ref: '#/components/schemas/Instance'
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
        ListIssuersResponse:
            type: object
            properties:
                issuers:
                    type: array
                    items:
                        $ref: '#/components/schemas/Issuer'
        ListKeysResponse:
            type: object
            properties:
                header:
                    allOf:
                        - $ref: '#/components/schemas/ReadHeader'
                    description: Its revision is the one that the list shows.
                kvs:
                    type: array
                    items:
                        $ref: '#/components/schemas/KeyValue'
                next_page_token:
                    type: string
                    description: Empty on the last page.
                count:
                    type: string
                    description: The number of keys in the range, with `count_only`.
        ListKindsResponse:
            type: object
            properties:
                kinds:
                    type: array
                    items:
                        $ref: '#/components/schemas/KindInfo'
                    description: The kinds, sorted by name.
        ListLeasesResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                leases:
                    type: array
                    items:
                        $ref: '#/components/schemas/Lease'
                next_page_token:
                    type: string
                    description: Empty on the last page.
        ListLinksResponse:
            type: object
            properties:
                links:
                    type: array
                    items:
                        $ref: '#/components/schemas/Link'
                node:
                    type: string
                    description: The node that holds the links. Other nodes respond on its behalf.
        ListLocksResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                locks:
                    type: array
                    items:
                        $ref: '#/components/schemas/Lock'
                next_page_token:
                    type: string
                    description: Empty on the last page.
        ListLoginProvidersResponse:
            type: object
            properties:
                providers:
                    type: array
                    items:
                        $ref: '#/components/schemas/LoginProvider'
        ListMembersResponse:
            type: object
            properties:
                members:
                    type: array
                    items:
                        $ref: '#/components/schemas/Member'
        ListNamespacesResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                namespaces:
                    type: array
                    items:
                        $ref: '#/components/schemas/Namespace'
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
        ListOverridesResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                overrides:
                    type: array
                    items:
                        $ref: '#/components/schemas/Override'
                    description: Sorted by tenant, namespace, kind and name.
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
        ListPeersResponse:
            type: object
            properties:
                peers:
                    type: array
                    items:
                        $ref: '#/components/schemas/Peer'
        ListPlacementsResponse:
            type: object
            properties:
                placements:
                    type: array
                    items:
                        $ref: '#/components/schemas/Placement'
                changes:
                    type: array
                    items:
                        $ref: '#/components/schemas/HomeChange'
                    description: For each placement, its last move or takeover, followed by the one in progress. Either can be absent.
        ListProxiesResponse:
            type: object
            properties:
                proxies:
                    type: array
                    items:
                        $ref: '#/components/schemas/Proxy'
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
        ListQuarantineResponse:
            type: object
            properties:
                records:
                    type: array
                    items:
                        $ref: '#/components/schemas/QuarantinedRecord'
                total:
                    type: string
        ListResourceHistoryResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                versions:
                    type: array
                    items:
                        $ref: '#/components/schemas/ResourceVersion'
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
        ListResourcesResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                resources:
                    type: array
                    items:
                        $ref: '#/components/schemas/Resource'
                    description: The resources. Config entries include their values.
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
        ListRetainedResponse:
            type: object
            properties:
                records:
                    type: array
                    items:
                        $ref: '#/components/schemas/Retained'
                    description: A page of at most 1,000 records or about 1 MiB.
                header:
                    $ref: '#/components/schemas/ReadHeader'
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
        ListRolloutsResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                rollouts:
                    type: array
                    items:
                        $ref: '#/components/schemas/RolloutStatus'
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
        ListRoutesResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                routes:
                    type: array
                    items:
                        $ref: '#/components/schemas/Route'
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
        ListScheduleStatusResponse:
            type: object
            properties:
                node:
                    type: string
                    description: The node that creates the backups, which is the leader.
                schedules:
                    type: array
                    items:
                        $ref: '#/components/schemas/ScheduleStatus'
                revision:
                    type: string
                    description: The current revision of the region.
                system_revision:
                    type: string
                    description: The current revision of the system shard, which holds tenants, namespaces and peers.
                group_revision:
                    type: string
                    description: The current revision of the group. 0 if the region hosts none.
        ListServersResponse:
            type: object
            properties:
                region_id:
                    type: string
                    description: The 16-byte ID of the region, in hexadecimal.
                http_addresses:
                    type: array
                    items:
                        type: string
                    description: The advertised host and port of each member, beginning with the responding node.
        ListServicesResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                services:
                    type: array
                    items:
                        $ref: '#/components/schemas/ServiceSummary'
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
                counts:
                    allOf:
                        - $ref: '#/components/schemas/ServiceCounts'
                    description: |-
                        The services on all pages that match every filter except `health`. Absent from the response of
                         a server that ignores `name_contains`, `names`, `health` and `all_namespaces`.
                copies:
                    type: array
                    items:
                        $ref: '#/components/schemas/Source'
                    description: |-
                        The other regions that have instances of the services in `counts`, each with the age of the
                         local copy and without a revision.
        ListSharedAccessResponse:
            type: object
            properties:
                origins:
                    type: array
                    items:
                        $ref: '#/components/schemas/SharedAccess'
                    description: The peers that share something with the tenant, or whose link has an access setting.
        ListSupersededResponse:
            type: object
            properties:
                records:
                    type: array
                    items:
                        $ref: '#/components/schemas/Superseded'
                    description: A page of at most 1,000 records or about 1 MiB.
                total:
                    type: string
                header:
                    $ref: '#/components/schemas/ReadHeader'
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
                data:
                    type: array
                    items:
                        $ref: '#/components/schemas/SupersededData'
                    description: With `regional_data`, a page of at most 1,000 entries or about 1 MiB.
        ListTenantsResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                tenants:
                    type: array
                    items:
                        $ref: '#/components/schemas/Tenant'
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
        ListTokensResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                tokens:
                    type: array
                    items:
                        $ref: '#/components/schemas/Token'
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
        ListTrafficResponse:
            type: object
            properties:
                traffic:
                    type: array
                    items:
                        $ref: '#/components/schemas/Traffic'
        ListTrafficStatusResponse:
            type: object
            properties:
                statuses:
                    type: array
                    items:
                        $ref: '#/components/schemas/TrafficStatus'
                next_page_token:
                    type: string
                    description: The token for the next page. Empty on the last page.
                silent_nodes:
                    type: array
                    items:
                        type: string
                    description: The nodes that did not respond. Their clients are not counted.
            description: ListTrafficStatusResponse lists the statuses, sorted by kind and name.
        ListWebhookStatusResponse:
            type: object
            properties:
                webhooks:
                    type: array
                    items:
                        $ref: '#/components/schemas/WebhookStatus'
                    description: The webhooks, sorted by name.
                node:
                    type: string
                    description: The node that sends the events, which is the leader.
                revision:
                    type: string
                    description: The current revision of the region.
        ListenerACME:
            type: object
            properties:
                email:
                    type: string
                    description: |-
                        The contact address of the account at the CA.
                         Limit: at most 254 characters.
                accept_terms:
                    type: boolean
                    description: |-
                        Accepts the CA's terms of service. It must be `true`.
                         Required.
                directory:
                    type: string
                    description: |-
                        The HTTPS URL of the CA's ACME directory.
                         Default: `https://acme-v02.api.letsencrypt.org/directory`.
                         Limit: at most 2,048 bytes.
                ca:
                    type: string
                    description: |-
                        The certificates, in PEM format, that verify the TLS certificate of `directory`.
                         Default: the server's system roots.
                         Limit: at most 64 KiB.
            description: The account with which a listener obtains its certificates. The CA validates each host with HTTP-01.
        Lock:
            type: object
            properties:
                name:
                    type: string
                limit:
                    type: integer
                    description: The number of holders that the lock allows, or 0 if it is free.
                    format: uint32
                holders:
                    type: array
                    items:
                        $ref: '#/components/schemas/Contender'
                waiters:
                    type: array
                    items:
                        $ref: '#/components/schemas/Contender'
                    description: The first 100 waiters, in order.
                waiter_count:
                    type: integer
                    format: uint32
            description: Lock is the state of a lock.
        Logged:
            type: object
            properties:
                status:
                    type: integer
                    description: |-
                        Logs responses with this HTTP status or higher, gRPC calls that failed on the server, and
                         failed connections.
                         Limit: 100 to 599.
                    format: uint32
                slower:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        Logs requests that took longer than this.
                         Limit: 1ms to 1h.
                percent:
                    type: number
                    description: |-
                        Logs this percentage of all requests.
                         Limit: 0 to 100.
                    format: double
            description: An access log filter. A request is logged if it meets any of the conditions.
        Login:
            type: object
            properties:
                issuer:
                    type: string
                    description: |-
                        The HTTPS URL of the provider, without `/.well-known/openid-configuration`.
                         Required.
                         Limit: at most 1,024 characters.
                client_id:
                    type: string
                    description: |-
                        The client ID that the provider assigned to the application.
                         Required.
                         Limit: at most 256 characters.
                scopes:
                    type: array
                    items:
                        type: string
                    description: |-
                        The scopes to request in addition to `openid`.
                         Limit: at most 16 entries of up to 128 characters.
                callback:
                    type: string
                    description: |-
                        The path to which the provider redirects browsers after login. The policy must apply to this
                         path.
                         Default: `/oauth2/callback`.
                         Limit: at most 256 characters.
                logout:
                    type: string
                    description: |-
                        The path that ends the session.
                         Default: `/oauth2/logout`.
                         Limit: at most 256 characters.
                session:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The lifetime of a session.
                         Default: `8h`.
                         Limit: 1m to 720h (30 days).
            description: |-
                Browser login with the OpenID Connect authorization code flow and PKCE. The client secret is not
                 part of the policy: `supercluster auth` or the built-in proxy reads it from its `--secrets` file.
        LoginProvider:
            type: object
            properties:
                name:
                    type: string
                url:
                    type: string
                client_id:
                    type: string
                public_client_secret:
                    type: string
                scopes:
                    type: array
                    items:
                        type: string
                redirect_url:
                    type: string
                ca:
                    type: string
            description: |-
                LoginProvider holds the public settings of an issuer that has a client ID. See Issuer for the
                 fields.
        LoginRequest:
            type: object
            properties:
                jwt:
                    type: string
                    description: |-
                        The JWT, in compact form.
                         Limit: at most 32 KiB.
                issuer:
                    type: string
                    description: |-
                        The name of the issuer.
                         Default: the only issuer that accepts the JWT.
                ttl:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        Shortens the lifetime of the API token.
                         Default: the `token_ttl` of the issuer, which is also the limit.
        LoginResponse:
            type: object
            properties:
                token:
                    type: string
                    description: The secret API token, which is returned only once.
                expires:
                    type: string
                    format: date-time
                identity:
                    $ref: '#/components/schemas/Identity'
                warnings:
                    type: array
                    items:
                        type: string
                    description: Problems that did not prevent the login, such as an identity that no binding matches.
        LogoutRequest:
            type: object
            properties: {}
        LogoutResponse:
            type: object
            properties: {}
        LookupAtResponse:
            type: object
            properties:
                time:
                    type: string
                    description: The time that the response describes.
                    format: date-time
                node:
                    type: string
                    description: The node that recorded it.
                endpoints:
                    type: array
                    items:
                        $ref: '#/components/schemas/Endpoint'
                    description: The endpoints in priority order.
                excluded:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExcludedEndpoint'
                    description: The instances that received no traffic, with the reason.
                rule:
                    type: string
                    description: A human-readable description of the rule that selected the endpoints.
                protocol:
                    type: integer
                    format: enum
                last_known:
                    type: boolean
                    description: True if no region had a healthy instance, so that the last known endpoints were used.
                regions:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExplainedRegion'
                    description: The regions in order of preference, with their shares.
                explanation:
                    allOf:
                        - $ref: '#/components/schemas/ExplainResponse'
                    description: The tiers and the records of each endpoint, if requested.
        LookupResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                endpoints:
                    type: array
                    items:
                        $ref: '#/components/schemas/Endpoint'
                    description: The endpoints in priority order.
                excluded:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExcludedEndpoint'
                    description: The instances that receive no traffic, with the reason.
                rule:
                    type: string
                    description: A human-readable description of the rule that selected the endpoints.
                protocol:
                    type: integer
                    format: enum
                last_known:
                    type: boolean
                    description: True if no region has a healthy instance, so that the last known endpoints are returned.
        MakeBootstrapResponse:
            type: object
            properties:
                region:
                    type: string
                servers:
                    type: array
                    items:
                        type: string
                    description: The gRPC address of every node in the region, as host:port.
                tls:
                    type: boolean
                    description: True if the server uses TLS and requests a client certificate.
                role:
                    type: string
                    description: 'The caller''s role: `proxy`, `reader` or `operator`.'
                mesh:
                    type: boolean
                    description: True if the region can issue workload identities.
                mesh_problem:
                    type: string
                    description: The reason why `mesh` is false, if the server knows one.
                transparent:
                    type: boolean
                    description: True if every server of the region supports transparent sidecars.
                sidecar_stats_interval:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How often a new sidecar should report its statistics. It grows with the number of sidecars in
                         the region.
                guests:
                    type: boolean
                    description: True if the server can serve the proxies of other regions.
                mesh_problem_reason:
                    type: string
                    description: The reason code of `mesh_problem`, if it has one.
        MatchingRoute:
            type: object
            properties:
                host:
                    type: string
                    description: The host pattern that matched.
                matches:
                    type: string
                    description: A human-readable description of the route's match conditions.
                goes_to:
                    type: string
                    description: A human-readable description of the route's destination.
                record:
                    $ref: '#/components/schemas/ExplainedRecord'
            description: MatchingRoute is a route that matches a request.
        Member:
            type: object
            properties:
                node:
                    $ref: '#/components/schemas/Node'
                leader:
                    type: boolean
                alive:
                    type: boolean
                last_heard:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The time since the responding node last had contact with the member.
                proxies:
                    type: integer
                    format: uint32
                self:
                    type: boolean
                certificate:
                    allOf:
                        - $ref: '#/components/schemas/Certificate'
                    description: The member's server certificate. Absent without TLS, or if the member does not respond.
                role:
                    type: string
                    description: One of `voter`, `joining`, `standby` and `leaving`.
                progress:
                    type: string
                    description: For a joining or leaving member, its progress or the condition that it is waiting for.
        MemberGrant:
            type: object
            properties:
                tenant:
                    type: string
                regions:
                    type: array
                    items:
                        type: string
                    description: The names of the other members.
            description: MemberGrant lists the regions that may write, move, adopt and drain a tenant of this region.
        MemberReport:
            type: object
            properties:
                member:
                    $ref: '#/components/schemas/Member'
                error:
                    type: string
                    description: The reason why the member did not report.
                version:
                    type: string
                version_level:
                    type: integer
                    description: The highest feature level that the member's version supports.
                    format: uint32
                started:
                    type: string
                    format: date-time
                certificates:
                    type: array
                    items:
                        $ref: '#/components/schemas/Certificate'
                    description: The certificates that an operator must renew.
                backup:
                    allOf:
                        - $ref: '#/components/schemas/BackupStatus'
                    description: The backups that the member has created since it started.
                disk_free_bytes:
                    type: string
                    description: The free space on the disk of the data directory, in bytes. Absent if unknown.
            description: |-
                MemberReport is what a member reported about itself. If it did not, only `member` and `error`
                 are set.
        MeshPolicy:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                target:
                    allOf:
                        - $ref: '#/components/schemas/Target'
                    description: |-
                        The services that the policy applies to: a tenant, a namespace or a service.
                         Required.
                mtls:
                    type: integer
                    description: |-
                        Whether callers must use mutual TLS.
                         Default: `permissive`.
                    format: enum
                default_action:
                    type: integer
                    description: |-
                        The effect on calls that match no intention: `allow`, `deny`, or `audit` to allow and log them.
                         Default: `allow`.
                    format: enum
                outbound:
                    type: integer
                    description: |-
                        Whether the targeted services can connect to destinations outside the registry: `allow` or
                         `deny`. Only transparent proxies enforce it, and only for TCP.
                         Default: `allow`.
                    format: enum
                outbound_networks:
                    type: array
                    items:
                        type: string
                    description: |-
                        The networks, in CIDR notation, that remain reachable if `outbound` is `deny`. The list replaces
                         that of a less specific policy. Locking `outbound` also locks this field.
                         Limit: at most 64 entries.
                locked:
                    type: array
                    items:
                        type: string
                    description: |-
                        The top-level fields of this policy that policies with a more specific target cannot override.
                         Limit: at most 16 entries.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
                rollout:
                    allOf:
                        - $ref: '#/components/schemas/Rollout'
                    description: Not valid in a mesh policy, which all proxies receive at once. To try a policy, use `audit`.
            description: |-
                A mesh policy sets whether services require mutual TLS, what happens to calls that match no
                 intention, and whether services can call destinations outside the registry. For each field, the
                 policy with the most specific target that sets it applies.
        MeshTrust:
            type: object
            properties:
                domains:
                    type: array
                    items:
                        $ref: '#/components/schemas/TrustDomain'
                    description: |-
                        The trust domains of the region's workloads. Peers ignore a domain that does not start with the
                         region's ID.
                sequence:
                    type: string
                    description: Increases with each change of `domains`.
                acknowledged:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        For each peer, by its ID, the last `sequence` that all connected proxies of this region have
                         acknowledged.
                tenants:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        The names of the tenants that are linked or have a federated namespace, by UID. Links identify a
                         tenant by its UID, and certificates by its name.
            description: MeshTrust is what a region publishes about its workload CA.
        MessageChange:
            type: object
            properties:
                headers:
                    allOf:
                        - $ref: '#/components/schemas/HeaderChange'
                    description: Changes to the headers.
                body:
                    allOf:
                        - $ref: '#/components/schemas/BodyChange'
                    description: Changes to a JSON body.
            description: Changes to a request or a response.
        Meta:
            type: object
            properties:
                create_revision:
                    type: string
                    description: The revision at which the record was created.
                modify_revision:
                    type: string
                    description: |-
                        The revision of this region at which the record last changed. For records that this region
                         owns, `If-Match` and `expect_revision` are compared with this value. For other records, they
                         are compared with `source.revision`.
                version:
                    type: string
                    description: The number of times the record has been written, starting at 1.
                region:
                    type: string
                    description: The region that owns the record.
            description: The position of a resource in the history of the store. It is ignored in requests.
        Mirror:
            type: object
            properties:
                service:
                    type: string
                    description: |-
                        The service that receives the copies.
                         Required.
                         Limit: at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace of the service.
                         Default: the namespace of the route.
                         Limit: at most 63 characters.
                port:
                    type: string
                    description: |-
                        The named port of the service.
                         Default: the default port.
                         Limit: at most 63 characters.
                percent:
                    type: number
                    description: |-
                        The percentage of requests to mirror.
                         Default: `100`.
                         Limit: 0 to 100.
                    format: double
                keep_host:
                    type: boolean
                    description: |-
                        Sends the Host header unchanged instead of appending `-shadow` to the host name.
                         Default: `false`.
                connection:
                    allOf:
                        - $ref: '#/components/schemas/BackendConnection'
                    description: |-
                        How the proxies connect to the instances.
                         Default: as the definition of the service says.
            description: Request mirroring. The proxy sends copies of requests to a service and discards its responses.
        MountSecretsRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                    description: The path of the mount, such as `team/kv`.
                version:
                    type: integer
                    description: 'The version of Vault''s KV API: 1 or 2.'
                    format: uint32
                folder:
                    type: string
                    description: The folder whose secrets the mount serves. If it is empty, the mount serves the whole namespace.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        MountSecretsResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                created:
                    type: boolean
                    description: False if the same mount already existed.
        MoveHomeRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                prefix:
                    type: string
                    description: The prefix of the names. Empty for all names that no longer prefix covers.
                to:
                    type: string
                    description: The name or ID of the new home.
                dry_run:
                    type: boolean
                    description: Runs the checks and changes nothing.
                id:
                    type: string
                    description: The `id` of the placement in the previous response. The call then only waits for that move.
        MoveHomeResponse:
            type: object
            properties:
                progress:
                    $ref: '#/components/schemas/MoveProgress'
        MoveProgress:
            type: object
            properties:
                done:
                    type: boolean
                waiting:
                    type: string
                    description: What the operation is waiting for, unless it is done.
                placements:
                    type: array
                    items:
                        $ref: '#/components/schemas/MovedPlacement'
                warnings:
                    type: array
                    items:
                        type: string
                remaining:
                    type: array
                    items:
                        $ref: '#/components/schemas/RecordCount'
                    description: |-
                        For a retirement, the records that exist only in this region. For a takeover, the copies of the lost
                         region's secrets, which the caller adopts with SecretService.PutSecret.
                requires_force:
                    type: boolean
                    description: Set in a dry run if the operation requires `force`.
                secrets:
                    type: array
                    items:
                        $ref: '#/components/schemas/RecordCount'
                    description: For a retirement, the secrets that are handed over.
                paused_rotations:
                    type: array
                    items:
                        $ref: '#/components/schemas/RecordCount'
                    description: The secrets whose rotation waits for a confirmation in the new home.
                access:
                    type: array
                    items:
                        $ref: '#/components/schemas/SharedRecords'
                    description: The shared tokens, roles and bindings that get the new home.
                access_left:
                    type: array
                    items:
                        $ref: '#/components/schemas/SharedRecords'
                    description: The shared tokens, roles, bindings and certificates that do not.
                data:
                    type: array
                    items:
                        $ref: '#/components/schemas/RecordCount'
                    description: 'The regional records that move to another store: with `move_data`, or when `survive` changes.'
            description: MoveProgress is the state of a move, a takeover or a retirement, or of its dry run.
        MovedPlacement:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                prefix:
                    type: string
                from:
                    type: string
                    description: The names of the former and the new home.
                to:
                    type: string
                records:
                    type: string
                    description: The number of records. It is set in a dry run, and when the operation is done.
                id:
                    type: string
                    description: Identifies the change of the home, once it has begun.
        Namespace:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the namespace belongs to.
                         Default: `default`.
                         Limit: at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the namespace. `global`, `ns` and `service` are reserved.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                description:
                    type: string
                    description: |-
                        A free-form description.
                         Limit: at most 1,024 bytes.
                id:
                    type: integer
                    description: |-
                        The numeric ID within this region. IDs are never reused.
                         Output only.
                    format: uint32
                unrestricted_vault_grants:
                    type: boolean
                    description: |-
                        Applies Vault's rule to the Vault paths of this namespace: whoever can write policies, roles or
                         tokens there can grant capabilities that they do not have. Changing it requires an administrator
                         of the tenant.
                survive:
                    type: integer
                    description: |-
                        The largest failure that costs no write and needs no operator. With `region`, a group of
                         regions stores the namespace. `supercluster apply` changes the setting with `SetSurvival`, and
                         needs `--allow-survive-node` to turn it off. Other calls accept only its current value.
                         Responses omit `node`.
                         Default: no change.
                    format: enum
                regions:
                    type: array
                    items:
                        type: string
                    description: |-
                        With `survive: region`, the regions that store the namespace, apart from the witness.
                         Default: those of the existing group, or else the members of the tenant.
                         All namespaces share the members of the group, so `apply` changes them only with `--allow-member-change`.
                         Limit: at most 8.
                witness:
                    type: string
                    description: |-
                        With `survive: region`, a further region with one voter, which stores all data too.
                         Limit: at most 63 characters.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
            description: |-
                A namespace groups the resources of a tenant and scopes their names. Writing an existing
                 namespace updates its description and `unrestricted_vault_grants`.
        Node:
            type: object
            properties:
                name:
                    type: string
                replica:
                    type: string
                    description: The replica ID in the Raft group.
                grpc_address:
                    type: string
                    description: The advertised gRPC address, as host:port.
                http_address:
                    type: string
                    description: The advertised HTTP address, as host:port.
                raft_address:
                    type: string
                    description: The advertised Raft address, as host:port.
                federation_address:
                    type: string
                    description: |-
                        The UDP address at which other regions connect to the node. Empty if the region has no
                         identity.
                probe_address:
                    type: string
                    description: The TCP address at which other regions probe the node. Empty if the region has no identity.
                feature_level:
                    type: integer
                    description: |-
                        The highest feature level of log entries that the node can apply. 0 if the node's version does
                         not report it.
                    format: uint32
                vault_address:
                    type: string
                    description: The address of the Vault API, as host:port. Empty if the node does not serve it.
                etcd_address:
                    type: string
                    description: The URL at which clients reach the etcd API. Empty if the node does not serve it.
            description: Node is a server of the region, as listed in proxy bootstrap configurations.
        NodeClock:
            type: object
            properties:
                node:
                    type: string
                offset:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Positive if the node's clock is ahead, negative if it is behind.
            description: NodeClock is the offset of a node's clock from the leader's clock.
        OIDCSubject:
            type: object
            properties:
                issuer:
                    type: string
                    description: |-
                        The name of the issuer in this region.
                         Required.
                group:
                    type: string
                    description: |-
                        A value of the issuer's groups claim.
                         Limit: at most 512 bytes.
                user:
                    type: string
                    description: |-
                        The value of the issuer's user claim.
                         Limit: at most 512 bytes.
            description: Selects callers who logged in through an issuer. Set either `group` or `user`.
        Outliers:
            type: object
            properties:
                failures:
                    type: integer
                    description: |-
                        The number of consecutive failures that ejects an instance.
                         Default: `5`, or disabled if `ratio` is set.
                         Limit: at most 10,000.
                    format: uint32
                ratio:
                    type: integer
                    description: |-
                        The percentage of failed requests within one second that ejects an instance.
                         Default: disabled.
                         Limit: at most 100.
                    format: uint32
                min_requests:
                    type: integer
                    description: |-
                        The minimum number of requests within the second for `ratio` to apply. Requires `ratio`.
                         Default: `20`.
                         Limit: at most 1,000,000.
                    format: uint32
                recovery:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long an instance stays ejected.
                         Default: `10s`.
                         Limit: 1s to 1h.
                max_ejected:
                    type: integer
                    description: |-
                        The maximum percentage of instances that can be ejected at the same time.
                         Default: `50`.
                         Limit: at most 100.
                    format: uint32
                ignore_responses:
                    type: boolean
                    description: |-
                        Counts only connection errors and timeouts as failures, whatever the status of a response. Cannot
                         be combined with `ratio`.
                         Default: `false`.
            description: |-
                Outlier detection, which ejects individual failing instances while the others keep serving. A
                 failure is a response with status 500 to 599 (or the equivalent gRPC status), a broken connection
                 or a timeout.
        Override:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                kind:
                    type: string
                    description: '`config` or `flag`.'
                name:
                    type: string
                summary:
                    type: string
                    description: The default variant of a flag, or the first 48 bytes of a config value.
                expires:
                    type: string
                    format: date-time
                author:
                    type: string
                    description: The principal that set the override.
                time:
                    type: string
                    description: The time at which it was set.
                    format: date-time
                message:
                    type: string
                    description: The reason that the author gave.
            description: Override describes the override of one record.
        PageSource:
            type: object
            properties:
                service:
                    type: string
                    description: |-
                        The name of the service.
                         Required.
                         Limit: at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace of the service. Another one than that of the policy requires the permission to put routes there.
                         Required.
                         Limit: at most 63 characters.
                port:
                    type: string
                    description: |-
                        The named port of the service.
                         Default: the default port.
                         Limit: at most 63 characters.
                headers:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Further headers of the request. Each value is a template.
                         Limit: at most 16 entries.
            description: |-
                A service for error pages. It receives `GET /`, with the status of the error in `x-code`. Its own policies
                 do not apply.
        ParseDocumentsRequest:
            type: object
            properties:
                text:
                    type: string
                    description: |-
                        One or more documents in YAML or JSON.
                         Limit: at most 2 MiB and 100 levels of nesting. Aliases can add 100,000 values and 1 MiB.
                tenant:
                    type: string
                    description: The tenant of documents that specify none.
                namespace:
                    type: string
                    description: The namespace of documents that specify none.
        ParseDocumentsResponse:
            type: object
            properties:
                documents:
                    type: array
                    items:
                        $ref: '#/components/schemas/ParsedDocument'
                    description: The documents in the order of the text. Empty if there are errors.
                errors:
                    type: array
                    items:
                        $ref: '#/components/schemas/DocumentError'
                    description: |-
                        The first error of each invalid document.
                         Limit: at most 100.
        ParsedDocument:
            type: object
            properties:
                document:
                    allOf:
                        - $ref: '#/components/schemas/Document'
                    description: The document as CheckResources and ApplyResources accept it.
                kind:
                    type: string
                tenant:
                    type: string
                    description: The tenant of the record. Empty if the kind belongs to the region.
                namespace:
                    type: string
                    description: The namespace of the record. Empty if the kind belongs to a tenant or to the region.
                name:
                    type: string
                    description: The name of the record, as in GetResource.
                line:
                    type: integer
                    description: The line on which the document starts, counted from 1.
                    format: uint32
                warnings:
                    type: array
                    items:
                        type: string
                    description: Warnings about parts of the document that have no effect.
                field_lines:
                    type: object
                    additionalProperties:
                        type: integer
                        format: uint32
                    description: |-
                        The line of each field, by a path such as `backends[0].service`. It locates the errors of
                         CheckResources.
                         Limit: the first 10,000 fields of the text.
            description: ParsedDocument is a valid document and its position in the text.
        PartialAccess:
            type: object
            properties:
                check:
                    type: integer
                    description: The position of the check in the request.
                    format: uint32
                prefixes:
                    type: array
                    items:
                        type: string
                    description: Sorted. None is a prefix of another.
                names:
                    type: array
                    items:
                        type: string
                    description: The exact names that have none of the prefixes, sorted.
                more:
                    type: boolean
                    description: True if some were omitted, because a response has at most 4,096 prefixes and names.
            description: PartialAccess lists the names for which a check would be allowed.
        PasswordRotation:
            type: object
            properties:
                field:
                    type: string
                    description: |-
                        The field that receives the password.
                         Default: `password`.
                length:
                    type: integer
                    description: |-
                        The number of characters.
                         Default: 32.
                         Limit: 16 to 1,024.
                    format: uint32
                characters:
                    type: string
                    description: |-
                        The characters to choose from.
                         Default: ASCII letters and digits.
                         Limit: at least 10 different printable ASCII characters.
            description: PasswordRotation generates a random password.
        Peer:
            type: object
            properties:
                region:
                    $ref: '#/components/schemas/Region'
                alias:
                    type: integer
                    description: The number that identifies the peer in this region's store.
                    format: uint32
                fingerprints:
                    type: array
                    items:
                        type: string
                    description: The fingerprints of the peer's CA certificates.
                link:
                    type: string
                    description: One of `connecting`, `up`, `stalled` and `refused`. Empty on a node that holds no link.
                age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The age of the local copy of the peer's records. Absent if there has never been any contact.
                quarantined:
                    type: string
        PeerRemoval:
            type: object
            properties:
                region:
                    type: string
                state:
                    type: string
                    description: One of `removed`, `would-remove`, `absent`, `refused`, `unreachable` and `unsupported`.
                reason:
                    type: string
                    description: 'For the last three states: the cause, and what to do.'
                warnings:
                    type: array
                    items:
                        type: string
                    description: What the removal hides or ends in that region.
            description: PeerRemoval is the outcome of RemovePeerEverywhere in one region.
        PeerSetup:
            type: object
            properties:
                id:
                    type: string
                    description: The ID of the peer.
                name:
                    type: string
                    description: The name that the peer had when it joined.
                feed_key:
                    type: string
                    description: The peer's feed key. Empty if the peer was removed.
                    format: bytes
                removed:
                    type: boolean
                links:
                    type: object
                    additionalProperties:
                        type: string
                    description: 'The tenant links: the UID of the local tenant, by the UID of the peer''s tenant.'
                import_selector:
                    type: string
                    description: The import selector in its stored encoding. Empty if there is none.
                    format: bytes
                accepts_access:
                    type: object
                    additionalProperties:
                        type: boolean
                    description: Whether a link accepts shared access, by the UID of the local tenant. Links without a setting are omitted.
                unrestricted_access:
                    type: array
                    items:
                        type: string
                    description: The UIDs of the local tenants whose link accepts shared access with the default ceiling, and which have revoked none of it locally.
            description: PeerSetup holds a region's settings for one of its peers.
        PeerTrust:
            type: object
            properties:
                region:
                    type: string
                trust_domains:
                    type: array
                    items:
                        type: string
                    description: Empty if the region has no workload CA.
                not_after:
                    type: string
                    description: The latest expiry time among its roots.
                    format: date-time
                acknowledged:
                    type: boolean
                    description: True if its proxies have the current roots of this region.
                problem:
                    type: string
                    description: The reason why its roots are not trusted.
            description: PeerTrust describes the workload CA of another region.
        Placement:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant of the namespace.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the placement applies to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                prefix:
                    type: string
                    description: |-
                        The name prefix. A placement without a prefix, or with `/`, covers the whole namespace and
                         federates it.
                         Default: the whole namespace.
                         Limit: at most 1,024 bytes.
                home:
                    type: string
                    description: |-
                        The name or ID of the home region.
                         Required.
                epoch:
                    type: string
                    description: |-
                        A counter that starts at 1 and increases each time the home changes. It is 0 in responses from
                         ResourceService.
                         Output only.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource. Set only in responses from ResourceService.
                         Output only.
            description: |-
                A placement assigns a home region to the resources in a namespace whose names start with a
                 prefix. The home accepts the writes; other regions hold read-only copies and forward writes to
                 it. The longest matching prefix wins. Instances and certificates always belong to the region in
                 which they are written. Apply the same placements in every region.
        Port:
            type: object
            properties:
                name:
                    type: string
                    description: |-
                        The name of the port, unique within the service.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                port:
                    type: integer
                    description: |-
                        The port number, for instances that do not list this name in their own `ports`. If omitted,
                         each instance must specify the number.
                         Limit: at most 65535.
                    format: uint32
                protocol:
                    type: integer
                    description: |-
                        The protocol of the port.
                         Default: `http`.
                    format: enum
            description: A named port of a service.
        PostgresRotation:
            type: object
            properties:
                address:
                    type: string
                    description: |-
                        The host and port of the primary server. The port defaults to 5432.
                         Required.
                database:
                    type: string
                    description: |-
                        The database to connect to.
                         Default: `postgres`.
                role:
                    type: string
                    description: |-
                        The existing role whose privileges the logins have.
                         Required.
                         Limit: at most 63 bytes.
                admin_secret:
                    type: string
                    description: |-
                        The secret, in the same namespace, with the `user` and `password` of a role that can create
                         members of `role`.
                         Required.
                sslmode:
                    type: string
                    description: |-
                        `verify-full`, `verify-ca`, `require` or `disable`.
                         Default: `verify-full`.
                ca:
                    type: string
                    description: |-
                        The CA certificates that verify the server, in PEM format.
                         Default: the system's CA certificates.
                         Limit: at most 64 KiB.
                in_place:
                    type: boolean
                    description: |-
                        Changes the password of `role` itself, instead of creating a login for each version. The previous
                         password stops working at once, so `overlap` must be `0s`.
                fallback_addresses:
                    type: array
                    items:
                        type: string
                    description: |-
                        Further servers, which are tried in order if `address` is unreachable or read-only.
                         Limit: at most 7 entries.
                connect_timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The time to wait for each server.
                         Default: `5s`.
                         Limit: 1s to 30s.
            description: |-
                PostgresRotation writes the fields `user` and `password`. PostgreSQL has one password for each
                 role, so each version is a login of its own that acts as `role`. If the secret has its login in
                 the field `username`, that field is updated too.
        PreviewChangeRequest:
            type: object
            properties:
                remove_peer:
                    $ref: '#/components/schemas/RemovePeerRequest'
                link_tenant:
                    $ref: '#/components/schemas/LinkTenantRequest'
                put_import:
                    $ref: '#/components/schemas/PutImportRequest'
                put_channel:
                    $ref: '#/components/schemas/PutChannelRequest'
                put_placement:
                    $ref: '#/components/schemas/PutPlacementRequest'
                delete_placement:
                    $ref: '#/components/schemas/DeletePlacementRequest'
                adopt:
                    $ref: '#/components/schemas/AdoptRequest'
        PreviewChangeResponse:
            type: object
            properties:
                affected:
                    type: array
                    items:
                        $ref: '#/components/schemas/AffectedRecords'
                warnings:
                    type: array
                    items:
                        type: string
                    description: The same counts as sentences, and other consequences of the change.
                requires_force:
                    type: boolean
                    description: True if the change is rejected without `force`.
        PreviewTrafficRequest:
            type: object
            properties:
                resources:
                    type: array
                    items:
                        $ref: '#/components/schemas/Resource'
                    description: The resources as they would be written. Resources that do not configure proxies are ignored.
        PreviewTrafficResponse:
            type: object
            properties:
                changes:
                    type: array
                    items:
                        $ref: '#/components/schemas/TrafficChange'
                silent_nodes:
                    type: array
                    items:
                        type: string
                    description: The nodes that did not respond. The changes for their clients are unknown.
                not_computed:
                    type: string
                    description: The reason why the preview was not computed. Empty if it was.
        PromoteMemberRequest:
            type: object
            properties:
                name:
                    type: string
        PromoteMemberResponse:
            type: object
            properties: {}
        Proxy:
            type: object
            properties:
                id:
                    type: string
                client:
                    type: string
                    description: One of `envoy`, `builtin` and `grpc`.
                role:
                    type: string
                    description: One of `edge`, `sidecar`, `mesh-gateway` and `grpc`.
                user_agent:
                    type: string
                address:
                    type: string
                node:
                    type: string
                    description: The server that the client is connected to.
                zone:
                    type: string
                protocol:
                    type: string
                    description: Either `delta` or `sotw`.
                connected:
                    type: string
                    format: date-time
                types:
                    type: array
                    items:
                        $ref: '#/components/schemas/ProxyType'
                tenant:
                    type: string
                namespace:
                    type: string
                version:
                    type: string
                    description: The Envoy version, such as 1.40.0. Empty if unknown.
                warnings:
                    type: array
                    items:
                        type: string
                    description: |-
                        The configuration that the proxy does not serve or enforce, because it rejected a resource or
                         is too old for a policy.
                identity:
                    type: string
                    description: The SPIFFE ID of the workload certificate that the proxy receives. Empty if it has none.
                certificate_expires:
                    type: string
                    description: The expiry time of the last workload certificate that the proxy acknowledged.
                    format: date-time
                instance:
                    type: string
                    description: The instance whose calls a sidecar accepts.
                working_set:
                    allOf:
                        - $ref: '#/components/schemas/WorkingSet'
                    description: The services that a sidecar with a listen address receives. Unset for other proxies.
                transparent:
                    type: boolean
                    description: True if the sidecar accepts redirected connections.
                guest_from:
                    type: string
                    description: The proxy's own region, if it has failed over from there. Empty for a proxy of this region.
                gateway:
                    type: string
                    description: The gateway whose listeners the proxy serves. Empty if there is none.
                listen:
                    type: string
                    description: The address on which a proxy without a gateway listens, as IP:PORT. Empty if it has none.
                service:
                    type: string
                    description: The service that a sidecar or gRPC client acts for in the mesh.
                upstreams:
                    type: array
                    items:
                        type: string
                    description: |-
                        The local TCP ports of a sidecar, as SERVICE[.NAMESPACE[.PORTNAME]]=IP:PORT. A name without a
                         namespace is in `default`.
            description: Proxy is a connected xDS client.
        ProxyCheck:
            type: object
            properties:
                type:
                    type: integer
                    description: |-
                        The type of check.
                         Required.
                         Limit: `http`, `tcp` or `grpc`.
                    format: enum
                path:
                    type: string
                    description: |-
                        For `http`, the request path. For `grpc`, the service name to query.
                         Default: `/` for `http`.
                         Limit: at most 1,024 characters.
                method:
                    type: string
                    description: |-
                        The request method. Only valid for `http`.
                         Default: `GET`.
                         Limit: `GET`, `HEAD`, `POST`, `PUT`, `DELETE`, `OPTIONS`, `TRACE` or `PATCH`.
                host:
                    type: string
                    description: |-
                        The Host header. Only valid for `http`.
                         Default: the name of the service.
                         Limit: at most 253 characters.
                headers:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Additional request headers. Only valid for `http`.
                         Limit: at most 16 entries.
                port:
                    type: string
                    description: |-
                        The named port of the instances to probe.
                         Default: the port that receives the traffic.
                         Limit: at most 63 characters.
                expect_status:
                    type: array
                    items:
                        type: string
                    description: |-
                        The response statuses that count as success: codes such as `204`, or ranges such as `200-399`.
                         Only valid for `http`.
                         Default: 200 to 299.
                         Limit: at most 16 entries.
                expect_body:
                    type: string
                    description: |-
                        Text that the response must contain. Not valid for `grpc`.
                         Limit: at most 1,024 bytes.
                send:
                    type: string
                    description: |-
                        Text to send after connecting. Only valid for `tcp`.
                         Limit: at most 1,024 bytes.
                interval:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The time between probes.
                         Default: `2s`.
                         Limit: 100ms to 1h.
                timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The timeout of each probe.
                         Default: the value of `interval`.
                         Limit: 1ms to 1h.
                rise:
                    type: integer
                    description: |-
                        The number of consecutive successes after which an instance is healthy again.
                         Default: `2`.
                         Limit: at most 100.
                    format: uint32
                fall:
                    type: integer
                    description: |-
                        The number of consecutive failures after which an instance is unhealthy.
                         Default: `3`.
                         Limit: at most 100.
                    format: uint32
                close_connections:
                    type: boolean
                    description: |-
                        Closes the TCP sessions to an instance when it fails this check or is ejected.
                         Default: `false`.
                plaintext:
                    type: boolean
                    description: |-
                        Probes without TLS, although the service uses TLS.
                         Default: `false`.
            description: |-
                A health check that each Envoy proxy sends to every instance of a service. Use it for instances that
                 only the proxies can reach. The result affects only that proxy.
        ProxyType:
            type: object
            properties:
                type:
                    type: string
                    description: One of `cluster`, `endpoint`, `listener`, `route`, `host` and `secret`.
                subscribed:
                    type: integer
                    format: uint32
                wildcard:
                    type: boolean
                version_sent:
                    type: string
                version_acked:
                    type: string
                acked_age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The time since the last ACK.
                pending:
                    type: boolean
                nack:
                    type: string
                    description: The error message of the last NACK. Empty if the client's last reply was an ACK.
                nack_time:
                    type: string
                    format: date-time
                nacks:
                    type: string
                held_back:
                    type: array
                    items:
                        $ref: '#/components/schemas/TrafficRejection'
                    description: |-
                        The resources for which the client receives an earlier version because other clients rejected
                         the latest one.
            description: ProxyType is the state of one xDS resource type on one stream.
        PutChannelRequest:
            type: object
            properties:
                channel:
                    $ref: '#/components/schemas/Channel'
        PutChannelResponse:
            type: object
            properties:
                channel:
                    $ref: '#/components/schemas/Channel'
                warnings:
                    type: array
                    items:
                        type: string
                    description: Warnings about policies that are not exported to a region that receives their targets.
        PutConfigRequest:
            type: object
            properties:
                config:
                    $ref: '#/components/schemas/Config'
                expect_revision:
                    type: string
                    description: Rejects the request unless the resource is at this revision (its ETag). 0 skips the check.
                create_only:
                    type: boolean
                    description: Rejects the write if the entry exists.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        PutConfigResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                config:
                    allOf:
                        - $ref: '#/components/schemas/Config'
                    description: The stored entry without its value. In `meta`, only the modify revision and the region are set.
                warnings:
                    type: array
                    items:
                        type: string
                    description: |-
                        Human-readable warnings, for example that a write without a format changed a JSON, YAML or TOML
                         entry to text.
        PutImportRequest:
            type: object
            properties:
                region:
                    type: string
                selector:
                    type: array
                    items:
                        $ref: '#/components/schemas/Term'
                    description: The records to make visible. If empty, all records are visible.
        PutImportResponse:
            type: object
            properties:
                warnings:
                    type: array
                    items:
                        type: string
                    description: Warnings about policies that the selector hides although their targets are visible.
        PutIssuerRequest:
            type: object
            properties:
                issuer:
                    $ref: '#/components/schemas/Issuer'
                create:
                    type: boolean
                    description: Fails the call if the issuer exists.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        PutIssuerResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                issuer:
                    allOf:
                        - $ref: '#/components/schemas/Issuer'
                    description: The issuer, with defaults filled in.
                warnings:
                    type: array
                    items:
                        type: string
                    description: Problems that did not prevent the write, such as keys that cannot be fetched.
        PutKeyRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                put:
                    $ref: '#/components/schemas/KeyPut'
                compare:
                    type: array
                    items:
                        $ref: '#/components/schemas/KeyCompare'
                    description: If one of these does not hold, the request fails with `conflict`.
                options:
                    $ref: '#/components/schemas/WriteOptions'
                keep_flags:
                    type: boolean
                    description: |-
                        Keeps the key's flags and its Consul lock index, which otherwise become 0. `compare` must
                         require that the key has a given modify revision.
        PutKeyResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                previous:
                    $ref: '#/components/schemas/KeyValue'
        PutOverrideRequest:
            type: object
            properties:
                resource:
                    allOf:
                        - $ref: '#/components/schemas/Resource'
                    description: |-
                        A config entry or a flag. It does not have to exist. A config entry without a format has that of
                         the stored entry.
                duration:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long the override applies.
                         Limit: 1s to 7 days.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        PutOverrideResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                override:
                    allOf:
                        - $ref: '#/components/schemas/Override'
                    description: Absent if the request repeats one whose override is no longer retained.
                warnings:
                    type: array
                    items:
                        type: string
                    description: Human-readable warnings, for example that no such record is stored.
        PutPlacementRequest:
            type: object
            properties:
                placement:
                    $ref: '#/components/schemas/Placement'
                force:
                    type: boolean
                    description: |-
                        Allows a placement change that hides visible records. Without it, such a request is rejected
                         with the number of affected records.
        PutPlacementResponse:
            type: object
            properties:
                placement:
                    $ref: '#/components/schemas/Placement'
                warnings:
                    type: array
                    items:
                        type: string
                    description: Warnings about policies that are not exported to a region that receives their targets.
        PutResourceRequest:
            type: object
            properties:
                resource:
                    $ref: '#/components/schemas/Resource'
                expect_revision:
                    type: string
                    description: |-
                        Rejects the request unless the resource is at this revision (its ETag). 0 skips the check.
                         During the rollout of a policy, this must be the revision of the pending version, which the
                         write then replaces. It can be omitted with `at_once`, or if the write repeats that version.
                create_only:
                    type: boolean
                    description: Rejects the write if the resource exists.
                options:
                    $ref: '#/components/schemas/WriteOptions'
                force:
                    type: boolean
                    description: |-
                        Allows a placement change that hides visible records. Without it, such a request is rejected
                         with the number of affected records.
                at_once:
                    type: boolean
                    description: Writes a policy immediately, ignoring its `rollout` field.
        PutResourceResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                resource:
                    allOf:
                        - $ref: '#/components/schemas/Resource'
                    description: The stored resource. A config entry is returned without its value.
                warnings:
                    type: array
                    items:
                        type: string
                    description: Warnings about settings that are probably unintended or that some clients do not support.
                rolling_out:
                    type: boolean
                    description: |-
                        True if the write started a rollout. The new version is stored as the policy once it has passed
                         all steps.
        PutRouteRequest:
            type: object
            properties:
                route:
                    $ref: '#/components/schemas/Route'
                expect_revision:
                    type: string
                    description: Rejects the request unless the resource is at this revision (its ETag). 0 skips the check.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        PutRouteResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                route:
                    $ref: '#/components/schemas/Route'
                warnings:
                    type: array
                    items:
                        type: string
                    description: |-
                        Human-readable warnings, for example about overlapping routes or a service that does not exist.
                         The route is written regardless.
        PutSecretRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                value:
                    allOf:
                        - $ref: '#/components/schemas/SecretValue'
                    description: The fields of the new version. If it is absent, only the settings change.
                merge:
                    type: boolean
                    description: |-
                        Keeps the fields of the current version that `value` does not have. The current version must be
                         readable.
                remove_fields:
                    type: array
                    items:
                        type: string
                    description: 'With `merge`: the fields to remove.'
                expect_version:
                    type: string
                    description: |-
                        Rejects the write unless this is the number of the current version. 0 requires that no value has
                         been written. If it is absent, the write is unconditional.
                ttl:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The lifetime of the new version. Cannot be combined with `expires`.
                expires:
                    type: string
                    description: The time at which the new version expires.
                    format: date-time
                settings:
                    allOf:
                        - $ref: '#/components/schemas/SecretSettings'
                    description: The new values of the settings that `update` lists.
                update:
                    type: array
                    items:
                        type: string
                    description: The names of the fields of `settings` to store. Other settings are kept.
                options:
                    $ref: '#/components/schemas/WriteOptions'
                adopt:
                    type: boolean
                    description: |-
                        Turns a read-only copy into a secret of this region, which no longer follows its home. It also
                         requires the verb `delete`.
                merge_json:
                    type: boolean
                    description: |-
                        With `merge`: applies each of the `json_fields` of `value` to the current field as a JSON merge
                         patch (RFC 7396), so objects are merged and null removes a member or the field.
                merge_labels:
                    type: boolean
                    description: Keeps the labels that `settings` does not have. `update` must list `labels`.
                remove_labels:
                    type: array
                    items:
                        type: string
                    description: 'With `merge_labels`: the keys of the labels to remove.'
                update_only:
                    type: boolean
                    description: Rejects the write if the secret does not exist.
                expires_from_ttl:
                    type: boolean
                    description: |-
                        With `expires`: treats that time as a result of the secret's `ttl`, so that later versions do not
                         inherit it. Imports set it.
                keep_types:
                    type: array
                    items:
                        type: string
                    description: |-
                        With `merge`: the fields of `value` that keep the JSON type that they have in the current
                         version. The write is rejected if the new text is not of that type. A new field is a string.
                take_over:
                    type: boolean
                    description: |-
                        With `adopt`: keeps the other regions of the secret, adds its former home to them, and keeps its
                         rotation as `status.paused_rotation`. It also requires the verb `reveal`.
                follow:
                    type: string
                    description: |-
                        The name or ID of a region that has taken over the secret. The secret becomes a copy from that
                         region. It also requires the verb `delete`, and cannot be combined with another change.
                merge_inactive:
                    type: boolean
                    description: |-
                        With `merge`: keeps the fields of the current version even if it is deleted or has expired. That
                         version stays unreadable. Cannot be combined with `merge_json`.
                force:
                    type: boolean
                    description: Accepts a `max_versions` that is lower than the number of versions, which the next value then destroys.
        PutSecretResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                secret:
                    allOf:
                        - $ref: '#/components/schemas/Secret'
                    description: The metadata after the write.
                warnings:
                    type: array
                    items:
                        type: string
                    description: Warnings about settings that are probably unintended.
        PutServiceRequest:
            type: object
            properties:
                service:
                    $ref: '#/components/schemas/Service'
                expect_revision:
                    type: string
                    description: Rejects the request unless the resource is at this revision (its ETag). 0 skips the check.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        PutServiceResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                service:
                    $ref: '#/components/schemas/Service'
                warnings:
                    type: array
                    items:
                        type: string
                    description: |-
                        Human-readable warnings about clients that cannot connect to the instances as defined. The
                         definition is written regardless.
        QuarantinedRecord:
            type: object
            properties:
                region:
                    type: string
                channel:
                    type: integer
                    format: uint32
                namespace:
                    type: string
                kind:
                    type: string
                name:
                    type: string
                reason:
                    type: string
                    description: One of `collision`, `not-home` and `malformed`.
                sequence:
                    type: string
        QuotaUsage:
            type: object
            properties:
                used:
                    type: string
                    description: The usage. For a limit that applies per node, it is the usage on the busiest node.
                limit:
                    type: string
                    description: The limit, or 0 if there is none.
                exceeded:
                    type: boolean
                    description: True if the usage is above the limit.
                per_node:
                    type: boolean
                    description: True if each node enforces the limit separately, false if it applies to the whole region.
                node:
                    type: string
                    description: The busiest node, if the limit applies per node and the usage is not 0.
            description: QuotaUsage is one limit of a tenant and its usage.
        Rate:
            type: object
            properties:
                requests:
                    type: integer
                    description: |-
                        The number of requests allowed in each period.
                         Required.
                         Limit: 1 to 1,000,000,000.
                    format: uint32
                per:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The period.
                         Default: `1s`.
                         Limit: a multiple of 100ms, up to 744h (31 days).
                burst:
                    type: integer
                    description: |-
                        The size of the bucket, which is the number of requests allowed at once.
                         Default: the value of `requests`.
                         Limit: at most 1,000,000,000.
                    format: uint32
                key:
                    type: array
                    items:
                        type: string
                    description: |-
                        The request attributes that select a bucket: `tenant`, `route`, `client` (the client address),
                         `header:NAME` and, with `scope: global`, `consumer` and `claim:NAME`. Each combination of
                         values has its own bucket. Requests that lack a value share a bucket.
                         Default: one bucket for all requests.
                         Limit: at most 4 entries of up to 128 characters.
                plans:
                    type: array
                    items:
                        type: string
                    description: |-
                        Restricts the rate to consumers on one of these plans. Requires `scope: global`.
                         Default: all requests.
                         Limit: at most 8 entries of up to 63 characters.
                delay:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long a request above the burst may wait for its turn. It is rejected only if it would have
                         to wait longer. Requires the built-in proxy; Envoy rejects it at once.
                         Default: requests do not wait.
                         Limit: 1ms to 1h.
            description: A request rate, enforced with a token bucket.
        ReachRow:
            type: object
            properties:
                region:
                    type: string
                    description: The reporting region. Empty if it is the responding region.
                region_id:
                    type: string
                age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                seen:
                    type: array
                    items:
                        $ref: '#/components/schemas/ReachSeen'
                clock:
                    type: string
                    description: The clock of the responding region at the time of the response.
                    format: date-time
                cannot_commit:
                    type: boolean
                    description: True if the responding server cannot commit writes. Used between regions.
                fenced:
                    type: boolean
                    description: True if the responding region is healing or has a clone. Used between regions.
            description: ReachRow lists the regions that one region reports as reachable.
        ReachSeen:
            type: object
            properties:
                region:
                    type: string
                region_id:
                    type: string
                reached:
                    type: boolean
                round_trip:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
        Reachability:
            type: object
            properties:
                island:
                    type: boolean
                    description: |-
                        True if this region cannot reach any other region. Imported records are kept as they are, and
                         no region is marked as away for that reason.
                for:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long that has been the case.
                regions:
                    type: array
                    items:
                        $ref: '#/components/schemas/RegionReach'
                rows:
                    type: array
                    items:
                        $ref: '#/components/schemas/ReachRow'
                    description: The latest report from each other region, with its age.
                nodes:
                    type: array
                    items:
                        $ref: '#/components/schemas/NodeClock'
                    description: The clock offsets of the other nodes in this region, as measured by the leader.
            description: |-
                Reachability is this region's view of which regions are reachable. It affects only their order: a
                 region that is away is used last, but none of its records are removed.
        ReadHeader:
            type: object
            properties:
                region:
                    type: string
                    description: The region that responded.
                node:
                    type: string
                    description: The node that responded.
                revision:
                    type: string
                    description: The revision of shard 1 (data) that the response reflects.
                age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The time since the node last confirmed that it was up to date. Zero for a linearizable read.
                incarnation:
                    type: string
                    description: |-
                        The incarnation of the region that `revision` belongs to. Pass it as `from_incarnation` to a
                         watch that continues from this read. 0 if the region does not federate.
            description: |-
                ReadHeader describes the freshness of a response. Over HTTP, the headers `X-Supercluster-Region`,
                 `-Node`, `-Revision`, `-Incarnation` and `-Age` carry the same values.
        ReadOptions:
            type: object
            properties:
                consistency:
                    type: integer
                    format: enum
                max_age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The maximum age of the node's own state and of its copy of each region that appears in the
                         response. Used by BOUNDED and, if set, by every other level except HOME.
                forward:
                    type: boolean
                    description: |-
                        With BOUNDED, forwards the read to the home region instead of failing when the local copy is
                         too old.
                session:
                    type: string
                    description: |-
                        The `session_token` of an earlier response, or several tokens separated by commas. Used by
                         SESSION and, if set, by every other level except HOME.
            description: ReadOptions selects the consistency of a read.
        RecordChange:
            type: object
            properties:
                kind:
                    type: string
                    description: |-
                        A resource kind, or `instance`, `summary`, `rollout`, `node`, `member`, `region`, `token` or
                         `issuer`. A change of a check or its status is reported as a change of its instance.
                tenant:
                    type: string
                    description: Empty for kinds that are not in a tenant. `*` for region-wide roles, bindings and tokens.
                namespace:
                    type: string
                    description: Empty for kinds that are not in a namespace.
                name:
                    type: string
                    description: Instances are named `SERVICE/ID`, and rollouts `KIND/NAME`.
                deleted:
                    type: boolean
            description: RecordChange names a record that was written or deleted.
        RecordCount:
            type: object
            properties:
                tenant:
                    type: string
                    description: Both are empty for records of the whole region.
                namespace:
                    type: string
                kind:
                    type: string
                count:
                    type: string
                names:
                    type: array
                    items:
                        type: string
                    description: The first 100 names, if the caller may list that kind in the namespace. Keys are not named.
                reason:
                    type: string
                    description: For a retirement, why these services or routes would stop working. Empty for records that have no copy.
        RecoveredIncarnation:
            type: object
            properties:
                incarnation:
                    type: string
                revision:
                    type: string
                    description: |-
                        The revision of the restored backup. No write up to it was lost, whether it was replicated or
                         not. 0 if the region was not restored from a backup of this incarnation.
                channels:
                    type: object
                    additionalProperties:
                        type: string
                    description: For each channel, by ID, the revision up to which its writes were recovered from peers.
            description: RecoveredIncarnation states which writes of an earlier incarnation the region still has.
        Recovery:
            type: object
            properties:
                restored:
                    type: string
                    description: The number of records that have been recovered so far.
                unrecovered:
                    type: string
                    description: The number of records that peers are known to have and that could not be recovered.
                awaited:
                    type: array
                    items:
                        type: string
                    description: The peers that have not responded. They may have further records.
                obstacles:
                    type: array
                    items:
                        $ref: '#/components/schemas/FederationProblem'
                    description: What keeps the healing from finishing.
            description: Recovery describes a healing that has not finished.
        Redirect:
            type: object
            properties:
                scheme:
                    type: string
                    description: |-
                        The new scheme.
                         Limit: `http` or `https`.
                host:
                    type: string
                    description: |-
                        The new host.
                         Limit: at most 253 characters.
                port:
                    type: integer
                    description: |-
                        The new port.
                         Default: the port of the request, unless the scheme changes or `host` is set.
                         Limit: at most 65535.
                    format: uint32
                path:
                    type: string
                    description: |-
                        Replaces the entire path. Cannot be combined with `prefix`.
                         Limit: at most 1,024 characters.
                prefix:
                    type: string
                    description: |-
                        Replaces the matched prefix, in the same way as `rewrite.prefix`.
                         Limit: at most 1,024 characters.
                status:
                    type: integer
                    description: |-
                        The HTTP status code.
                         Default: `302`.
                         Limit: 301, 302, 303, 307 or 308.
                    format: uint32
                drop_query:
                    type: boolean
                    description: |-
                        Omits the query string of the request.
                         Default: `false`.
                regex:
                    type: string
                    description: |-
                        An RE2 regular expression. Each match in the path is replaced with `substitution`. Cannot be
                         combined with `path` or `prefix`.
                         Limit: at most 1,024 characters and 1,000 compiled instructions.
                substitution:
                    type: string
                    description: |-
                        The replacement for matches of `regex`. `\1` to `\9` refer to capture groups. Query parameters
                         after a `?` are placed before those of the request.
                         Limit: at most 1,024 characters.
                url:
                    type: string
                    description: |-
                        The entire Location header as a template, such as `https://${host}${uri}`. It can be combined only
                         with `status`.
                         Limit: at most 4,096 characters.
                append_query:
                    type: boolean
                    description: |-
                        Places the query parameters in `substitution` after those of the request.
                         Default: `false`.
            description: |-
                An HTTP redirect. At least one field other than `status` must be set. The other parts of the URL,
                 including the query string, are taken from the request.
        Region:
            type: object
            properties:
                id:
                    type: string
                    description: The 16-byte ID in hexadecimal. It is generated when the region first starts and never changes.
                name:
                    type: string
                    description: |-
                        The name, a DNS label of at most 63 characters. `addr`, `global`, `ns` and `service` are
                         reserved.
                aliases:
                    type: array
                    items:
                        type: string
                    description: Alternative names of the region, such as former names.
                addresses:
                    type: array
                    items:
                        type: string
                    description: The addresses of the federation listeners, as host:port.
                feed_key:
                    type: string
                    description: The Ed25519 public key that verifies the region's feeds.
                    format: bytes
                ca_certificates:
                    type: array
                    items:
                        type: string
                        format: bytes
                    description: The region's root CA certificates, in DER format.
                trust_domain:
                    type: string
                    description: The trust domain of the region's SPIFFE IDs.
                updated:
                    type: string
                    description: |-
                        The time of the last change, according to the clock of the node that wrote it. For display
                         only.
                    format: date-time
                probe_addresses:
                    type: array
                    items:
                        type: string
                    description: |-
                        The addresses of the probe listeners, as host:port. Other regions use them to measure
                         reachability and round-trip time.
                costs:
                    type: array
                    items:
                        $ref: '#/components/schemas/RegionCost'
                    description: |-
                        Costs from this region to other regions, set by an operator to override the measured round-trip
                         time.
                secrets_key:
                    type: string
                    description: The public key with which other regions encrypt secrets for this region. Empty if it has none.
                    format: bytes
                mesh:
                    allOf:
                        - $ref: '#/components/schemas/MeshTrust'
                    description: The roots of the region's workload CA. Absent if it has none.
                setup:
                    allOf:
                        - $ref: '#/components/schemas/RegionSetup'
                    description: The federation settings that the region takes back from its peers after a restore or a rebuild.
                recovered:
                    type: array
                    items:
                        $ref: '#/components/schemas/RecoveredIncarnation'
                    description: How much of its earlier incarnations the region has recovered, oldest first.
                milestones:
                    type: array
                    items:
                        $ref: '#/components/schemas/RegionMilestone'
                    description: |-
                        The positions by which the region's healings had ended and it had followed adoptions of its
                         records. Session reads use them to tell lost writes from later ones.
                shared_tenants:
                    type: array
                    items:
                        $ref: '#/components/schemas/SharedTenant'
                    description: The tenants that the region shares through `federation invite` or `federation join`.
                drains:
                    type: array
                    items:
                        $ref: '#/components/schemas/Drain'
                    description: The drains that the region has ordered or follows.
                self_contained_tenants:
                    type: array
                    items:
                        type: string
                    description: |-
                        The tenants whose namespace `default` is not federated, and has nothing that the proxies of their
                         federated namespaces depend on. Peers can serve those proxies without it.
                group:
                    allOf:
                        - $ref: '#/components/schemas/Group'
                    description: Set if this is a group, which has no location, instances or clients of its own.
                former_secrets_keys:
                    type: array
                    items:
                        type: string
                        format: bytes
                    description: The IDs of earlier values of secrets_key that the region can still use. Records for those keys need not be encrypted again.
            description: Region describes this region or one of its peers.
        RegionCapacity:
            type: object
            properties:
                region:
                    type: string
                capacity:
                    type: number
                    description: The sums over the services, in requests per second.
                    format: double
                remaining:
                    type: number
                    format: double
                fullest:
                    type: string
                    description: The service that uses the largest fraction of its capacity, as TENANT/NAMESPACE/NAME, and that fraction.
                utilization:
                    type: number
                    format: double
        RegionCost:
            type: object
            properties:
                region:
                    type: string
                    description: The ID of the region, in hexadecimal.
                cost:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
            description: RegionCost is the cost of reaching a region. Regions with a lower cost are preferred.
        RegionFlow:
            type: object
            properties:
                from:
                    type: string
                to:
                    type: string
                rate:
                    type: number
                    description: Requests per second.
                    format: double
            description: |-
                RegionFlow is the reported traffic of the callers in one region, times the planned share of another
                 region or of their own.
        RegionLoss:
            type: object
            properties:
                count:
                    type: integer
                    format: uint32
                names:
                    type: array
                    items:
                        type: string
                    description: |-
                        Up to 100 of the items, as paths that start with the tenant. They include only what the
                         responding region stores and the caller may list.
            description: RegionLoss counts the items of one category.
        RegionMilestone:
            type: object
            properties:
                event:
                    type: string
                    description: Either `healing/ID` or `adoption/TIME`.
                incarnation:
                    type: string
                revision:
                    type: string
            description: RegionMilestone is a position in a region's history by which an event had ended.
        RegionReach:
            type: object
            properties:
                region:
                    type: string
                region_id:
                    type: string
                state:
                    type: integer
                    format: enum
                for:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long the region has been in this state.
                why:
                    type: string
                cost:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The cost by which regions are ordered. Absent if unknown.
                cost_set:
                    type: boolean
                    description: True if an operator set the cost.
                round_trip:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The measured round-trip time. Absent until the first measurement.
                probed:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The time since the region's probe listener last responded. Absent if it never has.
                heard:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The time since the region last responded on the direct link. Absent if it never has.
                feed:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The time since the local copy of the region's records was last up to date. Absent if it never
                         was.
                falls:
                    type: integer
                    description: |-
                        The number of times the region has recently been away. The higher the number, the longer the
                         region must respond before it is considered up again.
                    format: uint32
                confirmed:
                    type: boolean
                    description: True if another region also reports this region as away.
                known:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long the region has been known. Used between nodes.
                fell:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The time since the region last became away. Used between nodes.
                steady:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long the region has been responding again. Used between nodes.
                probe_error:
                    type: string
                    description: The error of the last probe. Empty if it succeeded.
                clock_offset:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How far the region's clock is ahead of the local clock, accurate to half a round trip. Negative
                         if it is behind, and absent if unknown.
                frozen:
                    type: boolean
                    description: |-
                        True if the health of the region's instances has not been confirmed for 8s. The region is
                         ordered after those with current health, and its state is suspect or away.
                frozen_for:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The time since the region last became frozen. Absent if it never did.
                freezes:
                    type: integer
                    description: The number of times the region has recently been frozen. Used between nodes.
                    format: uint32
                cannot_commit:
                    type: boolean
                    description: True if the region's feed is silent, and its server reports that it cannot commit writes.
                fenced:
                    type: boolean
                    description: True if the region's feed is silent, and its server reports that it is healing or has a clone.
            description: RegionReach describes the reachability of another region from this region.
        RegionReadiness:
            type: object
            properties:
                region:
                    type: string
                local:
                    type: boolean
                    description: True for the responding region.
                error:
                    type: string
                    description: |-
                        The reason why the region could not be asked. `homes` and `services` then come from the copies
                         of the responding region, and everything else is unknown.
                homes:
                    allOf:
                        - $ref: '#/components/schemas/RegionLoss'
                    description: The placements whose home is the region. Their records cannot be written until they are adopted.
                namespaces:
                    allOf:
                        - $ref: '#/components/schemas/RegionLoss'
                    description: The namespaces that are not federated, so that no other region has their records.
                secrets:
                    allOf:
                        - $ref: '#/components/schemas/RegionLoss'
                    description: The secrets whose current version is not replicated.
                certificates:
                    allOf:
                        - $ref: '#/components/schemas/RegionLoss'
                    description: The certificates that are not replicated.
                tokens:
                    allOf:
                        - $ref: '#/components/schemas/RegionLoss'
                    description: The tokens that work in no other region, except logins and expired tokens.
                services:
                    allOf:
                        - $ref: '#/components/schemas/RegionLoss'
                    description: The services that have instances in the region, and no healthy one in any other.
                backup_age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The time since the newest moment that a backup can restore. Absent if no backup is known.
                backup_error:
                    type: string
                    description: The reason why a backup may exist that `backup_age` does not reflect.
                keys:
                    allOf:
                        - $ref: '#/components/schemas/RegionLoss'
                    description: The keys, including those of the Consul and etcd APIs. They are never replicated, and are not named.
                other:
                    allOf:
                        - $ref: '#/components/schemas/RegionLoss'
                    description: The other records that are never replicated, such as webhooks and prepared queries. Each name starts with its kind.
            description: RegionReadiness is what the loss of one region would cost. An absent category is unknown.
        RegionSetup:
            type: object
            properties:
                tenants:
                    type: object
                    additionalProperties:
                        type: string
                    description: The names of the tenants that are linked or have a federated namespace, by UID.
                peers:
                    type: array
                    items:
                        $ref: '#/components/schemas/PeerSetup'
                    description: The current and the removed peers.
                revoked_tokens:
                    type: string
                    description: The fingerprints of the tokens that the region has revoked, in their stored encoding.
                    format: bytes
                forgotten_revocations:
                    type: string
                    description: The number of revocations that were dropped before their tokens expired, because the list was full.
                secret_votes:
                    type: object
                    additionalProperties:
                        type: string
                        format: bytes
                    description: |-
                        The region's votes on who takes over the secrets of a lost region. The key is
                         LOST_REGION_ID/TENANT_UID/NAMESPACE, and the value an encoded AdoptionStep.
                signed_peers:
                    type: string
                    description: |-
                        A signature by the region's feed key, followed by an encoded PeerList. Only a region with
                         `federation.host-group` has it. Its peers return it when the region has lost its data.
                    format: bytes
                returns_peers:
                    type: boolean
                    description: Whether the region returns the `signed_peers` of its peers.
            description: RegionSetup holds the federation settings of a region that are not in its placements or channels.
        RegionSubject:
            type: object
            properties:
                name:
                    type: string
                    description: |-
                        The name or ID of a peer region. The ID is stored, so renaming a region does not change access.
                         Required.
                group:
                    type: string
                    description: |-
                        A single sign-on group that the caller has in that region.
                         Limit: at most 512 bytes.
                caller:
                    type: string
                    description: |-
                        The name of the caller in that region, as `supercluster whoami` prints it, such as
                         `shop/token:ci`.
                         Limit: at most 1,024 bytes.
            description: Selects callers from another region. Set either `group` or `caller`.
        RegionSummary:
            type: object
            properties:
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: The region, the revision at which the counts last changed, and the age of the local copy.
                zones:
                    type: array
                    items:
                        $ref: '#/components/schemas/ZoneCapacity'
                    description: The counts by zone. Instances without a zone are counted under an empty name.
            description: RegionSummary holds the instance counts that another region reports for a service.
        RegisterInstanceRequest:
            type: object
            properties:
                instance:
                    $ref: '#/components/schemas/Instance'
                options:
                    $ref: '#/components/schemas/WriteOptions'
        RegisterInstanceResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                instance:
                    $ref: '#/components/schemas/Instance'
        RekeyRequest:
            type: object
            properties:
                tenant:
                    type: string
                    description: The tenant whose key is rotated. Cannot be combined with `master`.
                master:
                    type: boolean
                    description: Rotates the master key.
                target:
                    type: string
                    description: The `target` of an earlier response. A call with a target never starts another rotation.
                cursor:
                    type: string
                    description: The `cursor` of an earlier response.
                    format: bytes
                options:
                    $ref: '#/components/schemas/WriteOptions'
                force:
                    type: boolean
                    description: Rotates the master key although a node is down, and finishes although a home has not confirmed the new key.
        RekeyResponse:
            type: object
            properties:
                target:
                    type: string
                    description: The version of the new key.
                cursor:
                    type: string
                    description: The position at which the next call continues.
                    format: bytes
                done:
                    type: string
                    description: The number of items that the new key encrypts so far.
                total:
                    type: string
                    description: The number of items in total.
                finished:
                    type: boolean
                resumed:
                    type: boolean
                    description: True if the call continued a rotation that an earlier command had started.
                warnings:
                    type: array
                    items:
                        type: string
        ReleaseLockRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                lease:
                    type: string
                token:
                    type: string
                    description: If set, a later request of the same lease is not affected.
        ReleaseLockResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                released:
                    type: boolean
                    description: False if the lease neither held the lock nor waited for it.
        ReleaseNamespaceRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                dry_run:
                    type: boolean
                    description: Runs the checks and changes nothing.
        ReleaseNamespaceResponse:
            type: object
            properties:
                home:
                    type: string
                    description: The region that has the data. It is empty if this region did not reject the namespace.
        RemovalGuard:
            type: object
            properties:
                max_percent:
                    type: integer
                    description: |-
                        The percentage of the imported instances that can be removed within one minute. `100` disables the
                         guard.
                         Default: `50`.
                         Limit: at most 100.
                    format: uint32
                allowance:
                    type: integer
                    description: |-
                        The number of instances that can always be removed within one minute, unless the source is empty.
                         Default: `3`.
                    format: uint32
                hold:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long removals are held back. `0s` holds them until they are confirmed.
                         Default: `0s`.
                         Limit: at most 720h (30 days).
            description: |-
                The guard holds back removals when the source loses many instances at once, or all of them. They take
                 effect after `supercluster discovery confirm`, or after `hold`.
        RemoveMemberResponse:
            type: object
            properties: {}
        RemovePeerEverywhereRequest:
            type: object
            properties:
                region:
                    type: string
                    description: The name or ID of a peer, or of one that this region has already removed.
                dry_run:
                    type: boolean
                    description: Reports what each region would do, without changing anything.
        RemovePeerEverywhereResponse:
            type: object
            properties:
                region_id:
                    type: string
                    description: The ID of the region to remove.
                members:
                    type: array
                    items:
                        $ref: '#/components/schemas/PeerRemoval'
                    description: The outcome in each region, starting with this one.
                complete:
                    type: boolean
                    description: True if none of them has the peer any more or, in a dry run, if all of them would remove it.
        RemovePeerRequest:
            type: object
            properties:
                region:
                    type: string
        RemovePeerResponse:
            type: object
            properties:
                warnings:
                    type: array
                    items:
                        type: string
                    description: |-
                        Warnings with the number of the peer's routes, config entries and service definitions that the
                         removal hides.
                remaining:
                    type: array
                    items:
                        type: string
                    description: The other peers that still have the removed region as a peer, according to their last reports.
        RenameRegionRequest:
            type: object
            properties:
                name:
                    type: string
        RenameRegionResponse:
            type: object
            properties:
                region:
                    $ref: '#/components/schemas/Region'
        ReportFirewallEventsRequest:
            type: object
            properties:
                events:
                    type: array
                    items:
                        $ref: '#/components/schemas/FirewallEvent'
        ReportFirewallEventsResponse:
            type: object
            properties: {}
        Resilience:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                target:
                    allOf:
                        - $ref: '#/components/schemas/Target'
                    description: |-
                        The traffic that the policy applies to: a tenant, namespace, gateway, service or route.
                         Required.
                balance:
                    allOf:
                        - $ref: '#/components/schemas/Balance'
                    description: The load balancing algorithm and session affinity.
                retry:
                    allOf:
                        - $ref: '#/components/schemas/Retry'
                    description: The retry policy.
                timeouts:
                    allOf:
                        - $ref: '#/components/schemas/Timeouts'
                    description: |-
                        Request timeouts. The `timeouts` of a route override these field by field, unless they are
                         locked.
                breaker:
                    allOf:
                        - $ref: '#/components/schemas/Breaker'
                    description: |-
                        The circuit breaker. It takes precedence over `outliers` from another policy, and one policy
                         cannot configure both.
                outliers:
                    allOf:
                        - $ref: '#/components/schemas/Outliers'
                    description: Outlier detection. One policy cannot configure both `breaker` and `outliers`.
                bounds:
                    allOf:
                        - $ref: '#/components/schemas/Bounds'
                    description: Limits on concurrent connections and requests to the service.
                locked:
                    type: array
                    items:
                        type: string
                    description: |-
                        The top-level fields of this policy that policies with a more specific target cannot override.
                         Limit: at most 16 entries.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
                rollout:
                    allOf:
                        - $ref: '#/components/schemas/Rollout'
                    description: |-
                        Rolls out a new version of the policy in stages.
                         Default: all proxies receive it at once.
                proxy_check:
                    allOf:
                        - $ref: '#/components/schemas/ProxyCheck'
                    description: A health check that each proxy runs itself, in addition to the checks of the instances.
            description: |-
                A resilience policy configures load balancing, retries, timeouts and circuit breaking. At least
                 one setting must be present. A policy for a route or a gateway supports only per-request
                 settings: `retry` (except `retry.budget`), `timeouts` and `balance.hash`. An empty object, such
                 as `breaker: {}`, removes the setting inherited from a more general policy. A write returns
                 warnings for settings that proxyless gRPC clients ignore.
        Resource:
            type: object
            properties:
                service:
                    $ref: '#/components/schemas/Service'
                route:
                    $ref: '#/components/schemas/Route'
                config:
                    $ref: '#/components/schemas/Config'
                schema:
                    $ref: '#/components/schemas/Schema'
                tenant:
                    $ref: '#/components/schemas/Tenant'
                namespace:
                    $ref: '#/components/schemas/Namespace'
                placement:
                    $ref: '#/components/schemas/Placement'
                backup_schedule:
                    $ref: '#/components/schemas/BackupSchedule'
                fault:
                    $ref: '#/components/schemas/Fault'
                resilience:
                    $ref: '#/components/schemas/Resilience'
                transform:
                    $ref: '#/components/schemas/Transform'
                gateway:
                    $ref: '#/components/schemas/Gateway'
                certificate:
                    $ref: '#/components/schemas/TLSCertificate'
                telemetry:
                    $ref: '#/components/schemas/Telemetry'
                waf:
                    $ref: '#/components/schemas/Waf'
                limit:
                    $ref: '#/components/schemas/Limit'
                access:
                    $ref: '#/components/schemas/Access'
                consumer:
                    $ref: '#/components/schemas/Consumer'
                role:
                    $ref: '#/components/schemas/Role'
                binding:
                    $ref: '#/components/schemas/Binding'
                webhook:
                    $ref: '#/components/schemas/Webhook'
                flag:
                    $ref: '#/components/schemas/Flag'
                secret:
                    $ref: '#/components/schemas/Secret'
                intention:
                    $ref: '#/components/schemas/Intention'
                mesh:
                    $ref: '#/components/schemas/MeshPolicy'
                discovery:
                    $ref: '#/components/schemas/Discovery'
                failover:
                    $ref: '#/components/schemas/FailoverPolicy'
                frontend:
                    $ref: '#/components/schemas/Frontend'
                author:
                    type: string
                    description: |-
                        The principal that wrote this version. Old records can lack `author`, `time` and `message`.
                         Output only.
                time:
                    type: string
                    description: |-
                        The time at which this version was written.
                         Output only.
                    format: date-time
                message:
                    type: string
                    description: |-
                        The change message of this version.
                         Output only.
                overridden_until:
                    type: string
                    description: |-
                        Set by a get or a list if applications in this region receive an override of the resource.
                         Output only.
                    format: date-time
            description: Resource holds a resource of any kind and the details of its last write.
        ResourceVersion:
            type: object
            properties:
                resource:
                    $ref: '#/components/schemas/Resource'
                deleted:
                    type: boolean
                    description: The version records a deletion. `resource` contains only the names, revisions and author.
                candidate:
                    type: integer
                    description: |-
                        Set for a version of a policy that was written for a rollout and has not been promoted. Only
                         the region that ran the rollout lists such versions.
                    format: enum
            description: ResourceVersion is a retained version of a resource.
        ResponseSummary:
            type: object
            properties:
                responses:
                    type: number
                    format: double
                errors:
                    type: number
                    description: Those with status 500 to 599.
                    format: double
                p50:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                p99:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                times:
                    type: array
                    items:
                        type: number
                        format: double
                    description: 'Only in stored reports: the responses in the buckets of `Traffic.times`.'
            description: ResponseSummary describes the responses of a period.
        Retained:
            type: object
            properties:
                region:
                    type: string
                    description: The region that wrote the record.
                resource:
                    $ref: '#/components/schemas/Resource'
                reason:
                    type: string
                    description: |-
                        One of `peer-removed`, `tenant-unlinked`, `home-changed`, `not-selected`, `not-exported` and
                         `lost`.
            description: Retained is a record that stays in force without updates from its home.
        RetireRegionRequest:
            type: object
            properties:
                region:
                    type: string
                    description: The name or ID of this region, which guards against a call to the wrong one.
                to:
                    type: string
                    description: The name or ID of the new home.
                force:
                    type: boolean
                    description: Proceeds although services or records would be lost.
                dry_run:
                    type: boolean
                    description: Runs the checks and changes nothing.
                move_data:
                    type: boolean
                    description: Also moves the keys, secrets and the data of the Vault, Consul and etcd APIs that exist only in this region.
        RetireRegionResponse:
            type: object
            properties:
                progress:
                    $ref: '#/components/schemas/MoveProgress'
        Retry:
            type: object
            properties:
                attempts:
                    type: integer
                    description: |-
                        The number of retries after the first attempt. `0` disables retries and cannot be combined with
                         the other retry fields.
                         Default: `2`.
                         Limit: at most 10.
                    format: uint32
                on:
                    type: array
                    items:
                        type: integer
                        format: enum
                    description: |-
                        The response statuses that trigger a retry. They apply to GET, HEAD and OPTIONS requests and to
                         gRPC calls.
                         Limit: at most 16 entries, without duplicates.
                all_methods:
                    type: boolean
                    description: |-
                        Extends `on` and `hedge` to all other HTTP methods. The service may then process a request
                         twice. Requires `on` or `hedge`.
                         Default: `false`.
                budget:
                    type: integer
                    description: |-
                        The maximum percentage of in-flight requests to the service that can be retries. Three
                         concurrent retries are always allowed.
                         Default: no budget.
                         Limit: 1 to 100.
                    format: uint32
                backoff:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The base delay before the first retry. It doubles with each retry, up to ten times the base,
                         and the proxy waits for a random fraction of it.
                         Default: `25ms`.
                         Limit: 1ms to 1m.
                hedge:
                    type: boolean
                    description: |-
                        Starts the next attempt without cancelling the current one when `timeouts.try` elapses. The
                         first response is used. Requires `timeouts.try`.
                         Default: `false`.
            description: |-
                When and how often a failed request is retried. A request that the service cannot have processed,
                 for example after a connection failure, is retried regardless of `on`.
        RevealSecretResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                value:
                    $ref: '#/components/schemas/SecretValue'
                version:
                    allOf:
                        - $ref: '#/components/schemas/SecretVersion'
                    description: The version that was read.
                labels:
                    type: object
                    additionalProperties:
                        type: string
                    description: The labels of the secret.
                home:
                    type: string
                    description: 'For a read-only copy: the region that writes the secret.'
        RevokeLeaseResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
        RevokeTokenResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                tokens:
                    type: array
                    items:
                        $ref: '#/components/schemas/Token'
                    description: The tokens that were revoked.
        Rewrite:
            type: object
            properties:
                prefix:
                    type: string
                    description: |-
                        Replaces the matched prefix. For example, with the route prefix `/api` and the value `/`,
                         `/api/users` becomes `/users`. Exactly one slash joins the new prefix to the rest of the path,
                         unless either prefix ends inside a segment, as `/img-` does. Not valid with `match.path` or
                         `match.regex`.
                         Limit: at most 1,024 characters.
                path:
                    type: string
                    description: |-
                        Replaces the entire path.
                         Limit: at most 1,024 characters.
                regex:
                    type: string
                    description: |-
                        An RE2 regular expression. Each match in the path is replaced with `substitution`.
                         Limit: at most 1,024 characters and 1,000 compiled instructions.
                substitution:
                    type: string
                    description: |-
                        The replacement for matches of `regex`. `\1` to `\9` refer to capture groups, and `\0` to the
                         entire match. Query parameters after a `?` are placed before those of the request.
                         Limit: at most 1,024 characters.
                host:
                    type: string
                    description: |-
                        Replaces the Host header. It can include a port.
                         Limit: at most 253 characters.
                host_template:
                    type: string
                    description: |-
                        Replaces the Host header with a template, such as `${host}:${listener_port}`. Cannot be combined
                         with `host`.
                         Limit: at most 1,024 characters.
                drop_query:
                    type: boolean
                    description: |-
                        Removes the query string of the request.
                         Default: `false`.
                append_query:
                    type: boolean
                    description: |-
                        Places the query parameters in `substitution` after those of the request.
                         Default: `false`.
            description: |-
                Changes to the path and host of a request before it is forwarded. At most one of `prefix`, `path`
                 and `regex` can be set. The query string is preserved unless `drop_query` is set.
        Role:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the role belongs to, or `*` for a region-wide role, which belongs to no tenant.
                         Default: `default`.
                         Limit: at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the role. The names of the built-in roles are reserved: `admin`, `operator`,
                         `editor`, `reader`, `proxy`, `authenticator` and `publisher`.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                description:
                    type: string
                    description: |-
                        A free-form description.
                         Limit: at most 1,024 bytes.
                rules:
                    type: array
                    items:
                        $ref: '#/components/schemas/RoleRule'
                    description: |-
                        The rules. A request is allowed if any rule matches it. There are no deny rules.
                         Required.
                         Limit: 1,000 rules, and 50,000 combinations of a verb, a kind and a name.
                regions:
                    type: array
                    items:
                        type: string
                    description: |-
                        The peer regions with which the role is shared, by name or ID. There, only the shared bindings
                         of this region can grant it. Not valid in a region-wide role.
                         Limit: at most 64 entries.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
            description: |-
                A role is a set of permissions on the API. It has no effect until a binding grants it. A role stays
                 in its region unless it names other `regions`.
        RoleGrant:
            type: object
            properties:
                role:
                    type: string
                binding:
                    type: string
                    description: |-
                        The name of the binding. For a built-in binding, the name of the certificate list, `loopback`
                         or `dev`.
                tenant:
                    type: string
                    description: The tenant in which the role applies, or `*` for the whole region.
                namespaces:
                    type: array
                    items:
                        type: string
                    description: The namespaces in which the role applies. Empty for the whole tenant.
                built_in:
                    type: boolean
                    description: True if the binding comes from the server's configuration.
            description: RoleGrant is a role that a caller has, and the binding that grants it.
        RoleRule:
            type: object
            properties:
                verbs:
                    type: array
                    items:
                        type: string
                    description: |-
                        The allowed verbs: `get`, `list`, `watch`, `create`, `put`, `delete`, `heartbeat`, `admin`,
                         `discover`, `reveal`, `assume`, `use`, or `*` for all. `put` includes `create`, `reveal` on `secret` includes `get`, and `get` on `service` includes `discover`.
                         Required.
                kinds:
                    type: array
                    items:
                        type: string
                    description: |-
                        The kinds that the rule applies to, such as `config` or `instance`, or `*` for all.
                         Required.
                names:
                    type: array
                    items:
                        type: string
                    description: |-
                        The names that the rule applies to. A name that ends in `*` is a prefix, and any other name is
                         exact. Instances are named `SERVICE/ID`. A list or a watch requires a rule that covers its whole
                         prefix.
                         Default: all names.
                         Limit: at most 512 bytes each.
                regions:
                    type: array
                    items:
                        type: string
                    description: |-
                        The names of the regions in which the rule applies, so that one file can serve all regions.
                         Default: all regions.
                         Limit: at most 64 entries.
            description: A rule allows every combination of its verbs, kinds and names.
        RollbackConfigRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                to_revision:
                    type: string
                    description: The revision of the version to restore, in the entry's home region (`source.revision`).
                expect_revision:
                    type: string
                    description: Rejects the request unless the resource is at this revision (its ETag). 0 skips the check.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        RollbackConfigResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                config:
                    $ref: '#/components/schemas/Config'
        RollbackResourceRequest:
            type: object
            properties:
                kind:
                    type: string
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                to_revision:
                    type: string
                    description: The revision of the version to restore, in the resource's home region (`source.revision`).
                expect_revision:
                    type: string
                    description: Rejects the request unless the resource is at this revision (its ETag). 0 skips the check.
                options:
                    $ref: '#/components/schemas/WriteOptions'
                force:
                    type: boolean
                    description: |-
                        Allows a placement change that hides visible records. Without it, such a request is rejected
                         with the number of affected records.
        RollbackResourceResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                resource:
                    $ref: '#/components/schemas/Resource'
                warnings:
                    type: array
                    items:
                        type: string
                    description: Warnings as in PutResourceResponse.
                rolling_out:
                    type: boolean
                    description: True if the version was never promoted, so that the write started a rollout.
        RollbackSecretRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                version:
                    type: string
                    description: |-
                        The version whose value is written again. It can be deleted or expired, but not destroyed.
                         Default: the version before the current one.
                expect_version:
                    type: string
                    description: Rejects the request unless this is the number of the current version.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        RollbackSecretResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                secret:
                    $ref: '#/components/schemas/Secret'
                from_version:
                    type: string
                    description: The version whose value was written.
        Rollout:
            type: object
            properties:
                steps:
                    type: array
                    items:
                        type: integer
                        format: uint32
                    description: |-
                        The percentage of proxies that receive the new version in each step.
                         Default: `[5, 50, 100]`.
                         Limit: at most 10 increasing values from 1 to 100.
                wait:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The minimum time for which each step is observed.
                         Default: `1m`.
                         Limit: 1s to 24h.
                max_errors:
                    type: number
                    description: |-
                        The number of percentage points by which the error rate (status 400 to 599) of the new version
                         may exceed that of the old version.
                         Default: `1`.
                         Limit: 0 to 100.
                    format: double
                min_requests:
                    type: integer
                    description: |-
                        The number of requests that must succeed with the new version in each step. With `0`, a step
                         can pass without traffic.
                         Default: `20`.
                    format: uint32
            description: |-
                A staged rollout. The new version of the policy reaches a growing share of the proxies, and is
                 rolled back automatically if proxies reject it or it causes errors. Write `rollout: {}` to use
                 the defaults.
        RolloutProgress:
            type: object
            properties:
                proxies:
                    type: integer
                    description: The number of connected Envoy proxies that the policy affects.
                    format: uint32
                canaries:
                    type: integer
                    description: The number of those proxies that receive the new version.
                    format: uint32
                canary_ids:
                    type: array
                    items:
                        type: string
                    description: The IDs of the first 20 canaries.
                new_version:
                    $ref: '#/components/schemas/AnswerCounts'
                old_version:
                    $ref: '#/components/schemas/AnswerCounts'
            description: RolloutProgress holds the observations of one step.
        RolloutStatus:
            type: object
            properties:
                kind:
                    type: string
                name:
                    type: string
                id:
                    type: string
                    description: Distinguishes the rollouts of one policy.
                state:
                    type: integer
                    format: enum
                step:
                    type: integer
                    description: The current step, starting at 1. 0 if no proxy has received the new version yet.
                    format: uint32
                steps:
                    type: array
                    items:
                        type: integer
                        format: uint32
                    description: The percentage of proxies in each step.
                reason:
                    type: string
                    description: The reason why the rollout is waiting or has ended.
                progress:
                    $ref: '#/components/schemas/RolloutProgress'
                since:
                    type: string
                    description: The time at which the step started or the rollout ended.
                    format: date-time
                candidate:
                    allOf:
                        - $ref: '#/components/schemas/Resource'
                    description: The new version and its author. Set only if the request specifies the policy.
                revision:
                    type: string
                    description: |-
                        The revision at which the new version was written. It identifies the version in the policy's
                         history and in `expect_revision`.
            description: RolloutStatus describes the latest rollout of a policy.
        RotateMeshCARequest:
            type: object
            properties:
                csr:
                    type: boolean
                    description: Prepares a key and returns a request for an intermediate certificate, instead of creating a root.
                certificate:
                    type: string
                    description: The signed intermediate, followed by its chain up to and including the root, in PEM format.
                key:
                    type: string
                    description: The private key of `certificate` in PEM format, if it was not prepared with `csr`.
                force:
                    type: boolean
                    description: Activates the new certificate without waiting for proxies and peers.
                distrust:
                    type: boolean
                    description: Stops trusting the retired certificates immediately, for example because a key has leaked.
                cancel:
                    type: boolean
                    description: Discards the certificate that is prepared or published.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        RotateMeshCAResponse:
            type: object
            properties:
                status:
                    $ref: '#/components/schemas/GetMeshCAResponse'
                id:
                    type: string
                    description: The ID of the new authority.
                csr:
                    type: string
                    description: The certificate signing request in PEM format, if `csr` was set.
        RotateSecretRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                overlap:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Overrides the secret's overlap period for this rotation.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        RotateSecretResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                secret:
                    $ref: '#/components/schemas/Secret'
                warnings:
                    type: array
                    items:
                        type: string
                    description: |-
                        The steps that failed after the new version was stored, which are retried, and the old
                         credentials that the rotation does not revoke.
        Route:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                hosts:
                    type: array
                    items:
                        type: string
                    description: |-
                        The hosts to match, without a port: exact names, wildcards such as `*.example.org`, or `*` for
                         all hosts.
                         Required.
                         Limit: 1 to 32 entries of up to 253 characters.
                prefix:
                    type: string
                    description: |-
                        The path prefix to match. It starts with `/` and matches whole segments: `/api` matches `/api`
                         and `/api/v1`, but not `/apiary`. A prefix that ends with a punctuation character other than a
                         slash also matches inside a segment: `/img-` matches `/img-1.png`. Cannot be combined with
                         `match.starts_with`, `match.path` or `match.regex`.
                         Default: `/`.
                         Limit: at most 1,024 characters.
                service:
                    type: string
                    description: |-
                        The service that receives the requests, in the route's namespace.
                         Limit: at most 63 characters.
                port:
                    type: string
                    description: |-
                        The named port of `service`.
                         Default: the default port.
                         Limit: at most 63 characters.
                whole_segments:
                    type: boolean
                    description: |-
                        Whether `prefix` matches only whole path segments. The server derives the value from the prefix
                         on every write. It is false for some old routes, which match every path that starts with the prefix.
                         Output only.
                match:
                    allOf:
                        - $ref: '#/components/schemas/RouteMatch'
                    description: Additional conditions on the path, method, headers and query parameters.
                backends:
                    type: array
                    items:
                        $ref: '#/components/schemas/Backend'
                    description: |-
                        Splits the requests among several services by weight.
                         Limit: at most 16 entries.
                rewrite:
                    allOf:
                        - $ref: '#/components/schemas/Rewrite'
                    description: Rewrites the path or host before forwarding. Requires `to`, `service` or `backends`.
                redirect:
                    allOf:
                        - $ref: '#/components/schemas/Redirect'
                    description: Responds with a redirect.
                answer:
                    allOf:
                        - $ref: '#/components/schemas/Answer'
                    description: Responds directly with a fixed status and body.
                mirror:
                    allOf:
                        - $ref: '#/components/schemas/Mirror'
                    description: Sends copies of the requests to another service. Requires `to`, `service` or `backends`.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
                timeouts:
                    allOf:
                        - $ref: '#/components/schemas/Timeouts'
                    description: Request timeouts. They override those of resilience policies, unless a policy locks `timeouts`.
                priority:
                    type: integer
                    description: |-
                        Among the routes of one host, those with a higher priority are tried first.
                         Default: `0`.
                         Limit: -1,000,000 to 1,000,000.
                    format: int32
                listeners:
                    type: array
                    items:
                        type: string
                    description: |-
                        Restricts the route to the gateway listeners with these names. Proxies without a gateway and
                         gRPC clients then do not serve it.
                         Default: all listeners and all clients.
                         Limit: at most 64 entries of up to 63 characters.
                files:
                    allOf:
                        - $ref: '#/components/schemas/Files'
                    description: |-
                        Serves static files. With `service`, requests for which there is no file are forwarded to the
                         service.
                mirrors:
                    type: array
                    items:
                        $ref: '#/components/schemas/Mirror'
                    description: |-
                        Further services that receive copies of the requests, in addition to `mirror`.
                         Limit: at most 15 entries.
                order:
                    type: string
                    description: |-
                        Among the routes of one host with the same priority, those with this field are tried first, in its
                         lexicographic order and regardless of their conditions.
                         Limit: at most 512 characters.
                short_names:
                    type: boolean
                    description: |-
                        With the host `*`, also matches a sidecar's requests for hosts without a dot that are not the name
                         of a service. This includes the requests for a service that has disappeared.
                upgrades:
                    type: array
                    items:
                        type: string
                    description: |-
                        The protocols besides WebSocket to which an HTTP/1.1 client can switch its connection with the Upgrade
                         header, such as `spdy/3.1`, or `*` for any. They are stored in lower case. Policies do not see the
                         traffic after the switch, so HTTP/2 and TLS are never allowed. Requires `to` and `service` or
                         `backends`.
                         Default: only WebSocket.
                         Limit: at most 16 entries of up to 64 characters.
                to:
                    type: array
                    items:
                        type: string
                    description: |-
                        The backends that receive the requests: `HOST:PORT`, `http://` or `https://` URLs without a path, or
                         `unix:PATH`. It is shorthand for a service with the route's name and an instance for each entry,
                         which `supercluster apply` and `supercluster proxy run -f` write. The stored route has `service`.
                         Other commands and the API reject the field.
                         Limit: at most 256 entries of up to 300 characters.
                check:
                    type: string
                    description: |-
                        The path of an HTTP health check of each backend in `to`, such as `/healthz`. Requires `to`.
                         Default: no check. A backend that fails requests is still avoided.
                         Limit: at most 1,024 characters.
            description: |-
                A route matches HTTP requests by host, path and other conditions, and forwards, redirects or
                 responds to them. Exactly one of `to`, `service`, `backends`, `redirect`, `answer` and `files` must
                 be set, except that `files` can be combined with `to` or `service`.

                 If several routes match a request, the most specific host wins. Ties are broken in this order: the
                 highest `priority`, an exact path, a regular expression, the longest prefix, a method condition,
                 more header conditions, more query conditions, and the name that sorts first.
        RouteExceptions:
            type: object
            properties:
                paths:
                    type: array
                    items:
                        type: string
                    description: |-
                        RE2 regular expressions for the entire path, excluding the query string.
                         Limit: at most 16 entries of up to 1,024 characters.
                methods:
                    type: array
                    items:
                        type: string
                    description: |-
                        HTTP methods.
                         Limit: at most 16 entries of up to 32 characters.
                header_patterns:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        RE2 regular expressions for the entire value of a header. Use `.*` to exclude every request that
                         has the header.
                         Limit: at most 16 entries; names up to 128 bytes, values up to 1,024 bytes.
                host_patterns:
                    type: array
                    items:
                        type: string
                    description: |-
                        RE2 regular expressions for the entire host name, in lower case and without the port.
                         Limit: at most 16 entries of up to 1,024 characters.
                clients:
                    type: array
                    items:
                        type: string
                    description: |-
                        Client IP addresses or CIDR ranges.
                         Limit: at most 256 entries.
            description: Exceptions to the conditions of a route. A request that meets any one of them is not matched.
        RouteMatch:
            type: object
            properties:
                prefix:
                    type: string
                    description: |-
                        An alternative spelling of the route's `prefix` field, to which the server moves the value.
                         Limit: at most 1,024 characters.
                path:
                    type: string
                    description: |-
                        Matches the exact path, excluding the query string.
                         Limit: at most 1,024 characters.
                regex:
                    type: string
                    description: |-
                        Matches the entire path, excluding the query string, against an RE2 regular expression.
                         Limit: at most 1,024 characters and 1,000 compiled instructions.
                methods:
                    type: array
                    items:
                        type: string
                    description: |-
                        Matches any of these HTTP methods. They are stored in upper case.
                         Default: all methods.
                         Limit: at most 16 entries of up to 32 characters.
                headers:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Matches headers with exactly these values. Header names are case-insensitive.
                         Limit: at most 16 entries; names up to 128 bytes, values up to 1,024 bytes.
                header_patterns:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Matches the entire value of each header against an RE2 regular expression. Use `.*` to require
                         only that the header is present. The name `:path` stands for the path with its query string, and
                         `:authority` for the host with its port.
                         Limit: at most 16 entries; names up to 128 bytes, values up to 1,024 bytes.
                query:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Matches query parameters with exactly these values, in the URL-encoded form that the client
                         sends.
                         Limit: at most 16 entries; names up to 128 bytes, values up to 1,024 bytes.
                query_patterns:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Matches the entire value of each query parameter against an RE2 regular expression.
                         Limit: at most 16 entries; names up to 128 bytes, values up to 1,024 bytes.
                starts_with:
                    type: string
                    description: |-
                        Matches paths that start with this text, even inside a segment: `/api` matches `/apiary`. It
                         ranks like a prefix of the same length.
                         Limit: at most 1,024 characters.
                host_pattern:
                    type: string
                    description: |-
                        Matches the entire host name, in lower case and without the port, against an RE2 regular
                         expression. The host must also match the route's `hosts`.
                         Limit: at most 1,024 characters and 1,000 compiled instructions.
                clients:
                    type: array
                    items:
                        type: string
                    description: |-
                        Matches clients with these IP addresses or in these CIDR ranges.
                         Default: all clients.
                         Limit: at most 256 entries.
                except:
                    allOf:
                        - $ref: '#/components/schemas/RouteExceptions'
                    description: Requests that the route does not match, although they meet the other conditions.
            description: |-
                The conditions that a request must meet, in addition to the host. All conditions must be true. At
                 most one of `prefix`, `starts_with`, `path` and `regex` can be set; without any of them, every path
                 matches.
        ScheduleStatus:
            type: object
            properties:
                name:
                    type: string
                to:
                    type: string
                state:
                    type: string
                    description: One of `starting`, `ok`, `failing` and `paused`.
                last_full:
                    type: string
                    description: The time of the latest full backup.
                    format: date-time
                size:
                    type: string
                    description: The size of the latest full backup, in bytes.
                covered_until:
                    type: string
                    description: Every write that was acknowledged before this time can be restored.
                    format: date-time
                revision:
                    type: string
                    description: The latest revision that can be restored.
                problems:
                    type: array
                    items:
                        type: string
                    description: The current failures and how to fix them.
                system_revision:
                    type: string
                    description: The latest revision of the system shard that the leader has confirmed as stored.
                warnings:
                    type: array
                    items:
                        type: string
                    description: Conditions that need attention but do not stop the backups.
                group:
                    allOf:
                        - $ref: '#/components/schemas/ScheduleStatus'
                    description: |-
                        The schedule's backups of the group that stores the surviving namespaces. Absent if there are
                         none. `problems` and `state` above cover them too.
                verifying:
                    type: boolean
                    description: True until the check that `verify` has requested has passed.
            description: ScheduleStatus describes the backups that a schedule has stored and verified.
        Schema:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                prefix:
                    type: string
                    description: |-
                        The schema applies to the config entries whose names start with this prefix.
                         Default: all entries in the namespace.
                         Limit: at most 512 bytes.
                document:
                    type: string
                    description: |-
                        The JSON Schema, as a string that contains JSON or YAML. Draft 2020-12 is used unless `$schema`
                         specifies another draft. `$ref` can only refer to the document itself.
                         Required.
                         Limit: at most 64 KiB.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
            description: |-
                A schema validates config entries against a JSON Schema. A write to an entry must satisfy every
                 schema whose prefix matches its name. Existing entries are not affected until they are written
                 again.
        SealStatus:
            type: object
            properties:
                node:
                    type: string
                sealed:
                    type: boolean
                reason:
                    type: string
                    description: The reason why the node is sealed.
                wrapper:
                    type: string
                    description: The file key or KMS key that the node is configured with. Empty if it has none.
                warning:
                    type: string
                    description: A problem that does not seal the node, such as an unreachable KMS.
            description: SealStatus reports whether a node can decrypt secrets.
        SealedKey:
            type: object
            properties:
                key:
                    type: string
                    description: The ID of the key in the `secrets.key` file of the region's servers.
                data_key:
                    type: string
                    description: The data key, encrypted with that key.
                    format: bytes
                data:
                    type: string
                    description: The private key, encrypted with the data key.
                    format: bytes
            description: An encrypted private key.
        SearchResponse:
            type: object
            properties:
                results:
                    type: array
                    items:
                        $ref: '#/components/schemas/SearchResult'
                    description: Exact matches, then names that start with the query, then the others.
                more:
                    type: boolean
                    description: True if more names match than `limit` allows.
                incomplete:
                    type: boolean
                    description: True if the search reached its limit on work before it had examined every name.
        SearchResult:
            type: object
            properties:
                kind:
                    type: string
                    description: A resource kind, or `instance`. `service` includes services without a definition.
                tenant:
                    type: string
                    description: Empty for kinds that are not in a tenant. `*` for region-wide roles and bindings.
                namespace:
                    type: string
                    description: Empty for kinds that are not in a namespace.
                name:
                    type: string
                    description: Instances are named `SERVICE/ID`.
                consul_name:
                    type: string
                    description: The name or ID in the Consul API that matched, if it matches better than `name`.
            description: SearchResult names a record that matches a search.
        Secret:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the secret, a path such as `db/main`.
                         Required.
                         Limit: at most 512 bytes.
                description:
                    type: string
                    description: |-
                        The purpose of the secret. It is not encrypted.
                         Limit: at most 1,024 bytes.
                labels:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Custom metadata. It is not encrypted.
                         Limit: at most 64 labels, with keys of 128 bytes and values of 512 bytes.
                max_versions:
                    type: integer
                    description: |-
                        The number of versions to keep. A write destroys older versions, unless their overlap period
                         has not ended.
                         Default: 10.
                         Limit: at most 100.
                    format: uint32
                require_version:
                    type: boolean
                    description: Rejects a write of a value that does not state the version that it replaces.
                ttl:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The lifetime of each new version that is written without an expiry of its own.
                         Default: versions do not expire.
                         Limit: at least 1s.
                regions:
                    type: array
                    items:
                        type: string
                    description: |-
                        The other regions that receive a read-only copy. The namespace must be federated.
                         Limit: at most 32 regions.
                rotation:
                    allOf:
                        - $ref: '#/components/schemas/SecretRotation'
                    description: How new versions are generated.
                vault_mount:
                    type: string
                    description: |-
                        The path of the Vault mount that the secret belongs to. Empty if only its name decides that.
                         Output only.
                remove:
                    type: array
                    items:
                        type: string
                    description: |-
                        Confirms that the write removes settings: `regions`, `rotation`, `rotation.every`, a `rotation.overlap` above 1h,
                         or a `max_versions` above 10. A write that omits one of them is rejected if the stored secret has it, unless
                         this list names it. `versions` confirms a `max_versions` that is lower than the number of versions. The list is not stored.
                         Limit: at most 8 entries.
                status:
                    allOf:
                        - $ref: '#/components/schemas/SecretStatus'
                    description: |-
                        The versions, and the state of rotation and replication.
                         Output only.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
            description: |-
                A secret is a named, versioned set of encrypted fields. This resource has its settings and
                 metadata, and never its values: write those with `supercluster secret put`. Deleting the resource
                 makes all versions unreadable until they are undeleted.
        SecretHome:
            type: object
            properties:
                region_id:
                    type: string
                    description: The ID of the region.
                since:
                    type: string
                    description: The time at which the region created or adopted the secret.
                    format: date-time
                version:
                    type: string
                    description: The newest version that the region adopted.
                version_created:
                    type: string
                    description: The time at which that version was written.
                    format: date-time
                adopted_by:
                    type: string
                    description: The principal that ran `region adopt`, if that takeover covered no placement of the tenant.
            description: SecretHome is a period in which one region writes a secret.
        SecretReplicaStatus:
            type: object
            properties:
                region:
                    type: string
                    description: The name of the region.
                version:
                    type: string
                    description: The newest version that has been encrypted for the region.
                error:
                    type: string
                    description: The reason why the secret cannot be sent to the region.
                region_id:
                    type: string
                    description: |-
                        The ID of the region that had the name when it was added to `regions`. Only that region receives
                         the secret.
            description: SecretReplicaStatus is the state of the copy for one region.
        SecretRotation:
            type: object
            properties:
                every:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The time between rotations.
                         Default: the secret is rotated only by `supercluster secret rotate`.
                         Limit: at least 1s.
                overlap:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long the previous version stays valid after a rotation.
                         Default: `1h`.
                         Limit: 0s to 8760h.
                password:
                    allOf:
                        - $ref: '#/components/schemas/PasswordRotation'
                    description: Generates a random password.
                key_pair:
                    allOf:
                        - $ref: '#/components/schemas/KeyPairRotation'
                    description: Generates a private and a public key.
                postgres:
                    allOf:
                        - $ref: '#/components/schemas/PostgresRotation'
                    description: Generates a login for a PostgreSQL role.
                webhook:
                    allOf:
                        - $ref: '#/components/schemas/WebhookRotation'
                    description: Generates a password, and has an HTTP endpoint install it.
            description: |-
                SecretRotation generates new versions. Set exactly one of `password`, `key_pair`, `postgres` and
                 `webhook`. Fields that the method does not generate are copied from the current version.
        SecretRotationStatus:
            type: object
            properties:
                last:
                    type: string
                    description: The time of the last rotation that succeeded.
                    format: date-time
                next:
                    type: string
                    description: The time of the next scheduled rotation, or of the next attempt after a failure.
                    format: date-time
                pending:
                    type: string
                    description: The ID of the rotation that has started and not finished.
                error:
                    type: string
                    description: The reason why the last attempt failed. Empty if it succeeded.
                failures:
                    type: integer
                    description: The number of consecutive failures.
                    format: uint32
                attempted:
                    type: string
                    description: The time of the last attempt.
                    format: date-time
                request_ids:
                    type: array
                    items:
                        type: string
                    description: The request IDs of the most recent manual rotations.
                cleanup:
                    type: string
                    description: The time at which the next expired PostgreSQL login is dropped.
                    format: date-time
                checked_version:
                    type: string
                    description: The current version at the time when old credentials were last checked.
                abandoned:
                    type: array
                    items:
                        type: string
                    description: The IDs of unfinished rotations whose credentials have yet to be revoked.
                urgent:
                    type: string
                    description: The time of a rotation with `--overlap 0s` that has yet to revoke the old credentials.
                    format: date-time
                waiting_versions:
                    type: array
                    items:
                        type: string
                    description: The versions whose overlap period starts when the copies in other regions have the current version.
            description: SecretRotationStatus is the state of the rotation of a secret.
        SecretSettings:
            type: object
            properties:
                description:
                    type: string
                labels:
                    type: object
                    additionalProperties:
                        type: string
                max_versions:
                    type: integer
                    format: uint32
                require_version:
                    type: boolean
                ttl:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                regions:
                    type: array
                    items:
                        type: string
                rotation:
                    $ref: '#/components/schemas/SecretRotation'
            description: SecretSettings has the fields of Secret that users write, with the same meaning.
        SecretStatus:
            type: object
            properties:
                version:
                    type: string
                    description: The number of the current version, or 0 if no value has been written.
                fields:
                    type: array
                    items:
                        type: string
                    description: The field names of the current version, sorted.
                versions:
                    type: array
                    items:
                        $ref: '#/components/schemas/SecretVersion'
                    description: The retained versions, oldest first.
                created:
                    type: string
                    description: The time at which the secret was created.
                    format: date-time
                rotation:
                    allOf:
                        - $ref: '#/components/schemas/SecretRotationStatus'
                    description: The state of rotation. Absent until a rotation is scheduled or attempted.
                home:
                    type: string
                    description: 'For a read-only copy: the name of the region that writes the secret.'
                home_id:
                    type: string
                    description: 'For a read-only copy: the ID of that region.'
                replicas:
                    type: array
                    items:
                        $ref: '#/components/schemas/SecretReplicaStatus'
                    description: The state of the copy for each of `regions`.
                tenant_bound:
                    type: boolean
                    description: |-
                        True if the settings were written with a tenant-bound credential, so that rotation cannot
                         connect to the server's loopback addresses.
                home_incarnation:
                    type: string
                    description: 'For a read-only copy: the incarnation of its home when the copy was last updated.'
                replication_problem:
                    type: string
                    description: |-
                        The reason why a read-only copy does not follow its home, or the other regions whose secrets of
                         the same name this secret hides. Empty if there is no such problem.
                restore_problem:
                    type: string
                    description: |-
                        How the secret differed from its copies after this region was restored, and what to do. The next
                         write of its value or settings clears it.
                paused_rotation:
                    allOf:
                        - $ref: '#/components/schemas/SecretRotation'
                    description: |-
                        Rotation settings that are not in effect in this region: those of the home of a copy, or those of
                         the former home of an adopted secret. Writing `rotation` clears them.
                home_regions:
                    type: array
                    items:
                        type: string
                    description: 'For a read-only secret: the IDs of the regions that its home has named.'
                homes:
                    type: array
                    items:
                        $ref: '#/components/schemas/SecretHome'
                    description: |-
                        The last regions that have written the secret, oldest first. It can be empty if the home has
                         never changed.
                successor:
                    type: string
                    description: The ID of the region that is accepted as the next home. While it is set, the secret is read-only.
                superseded_from:
                    type: string
                    description: The name of the secret from which these versions were set aside, because its new home lacked them.
            description: SecretStatus is the part of a secret that the server maintains.
        SecretValue:
            type: object
            properties:
                fields:
                    type: object
                    additionalProperties:
                        type: string
                    description: The fields that are valid UTF-8.
                binary_fields:
                    type: object
                    additionalProperties:
                        type: string
                        format: bytes
                    description: The other fields. A write also accepts text here.
                json_fields:
                    type: array
                    items:
                        type: string
                    description: |-
                        The names of the `fields` that hold a JSON number, boolean, null, list or object. The Vault API
                         returns them with that type.
            description: |-
                SecretValue is the fields of one version. A name is in only one of the two maps. Each value can
                 have up to 1 MiB, and all names and values together up to 1,152 KiB.
        SecretVersion:
            type: object
            properties:
                version:
                    type: string
                    description: The number of the version, starting at 1.
                state:
                    type: string
                    description: |-
                        `active`, `deleted`, `expired` or `destroyed`. Only an active version can be read. A deleted or
                         expired version can be restored.
                created:
                    type: string
                    description: The time at which the version was written.
                    format: date-time
                author:
                    type: string
                    description: The principal that wrote the version.
                message:
                    type: string
                    description: The change message.
                expires:
                    type: string
                    description: The time at which the version expires. Absent if it does not.
                    format: date-time
                deleted:
                    type: string
                    description: The time at which the version was deleted or destroyed.
                    format: date-time
                valid_until:
                    type: string
                    description: 'For a version that a rotation replaced: the end of its overlap period.'
                    format: date-time
                rotated:
                    type: boolean
                    description: True if a rotation generated the version.
                retired:
                    type: boolean
                    description: True once the credential of the version has been revoked, after its overlap period.
                rotation_id:
                    type: string
                    description: The ID of the rotation that generated the credential of the version.
                revoked_by:
                    type: string
                    description: |-
                        `postgres` or `webhook`, if that rotation method revokes the credential of the version after its
                         overlap period.
                expires_from_ttl:
                    type: boolean
                    description: |-
                        True if `expires` came from the `ttl` of the secret, and false if the write specified it. Absent
                         if the version does not expire, and in some old versions.
            description: SecretVersion describes one version of a secret.
        SecretsStatus:
            type: object
            properties:
                key_id:
                    type: string
                    description: |-
                        Identifies the key in the node's `secrets.key` without revealing it. Empty if the node has no
                         key.
                problems:
                    type: array
                    items:
                        type: string
                    description: The secrets that the node cannot decrypt, with one entry for each cause.
                sealed:
                    type: boolean
                    description: |-
                        True if the region has a key ring that the node cannot decrypt. The last entry of
                         `problems` is the reason.
                kms:
                    type: string
                    description: The KMS key that the node is configured with. Empty if it has none.
                unreadable:
                    type: array
                    items:
                        type: string
                    description: |-
                        With `read_secrets`, the first of the secrets and transit keys that a client cannot read from
                         this node, each with the cause.
                all_read:
                    type: boolean
                    description: True if the node has tried to read all of them. It stops at half of the request's time limit.
                key_warning:
                    type: boolean
                    description: |-
                        True if the last entry of `problems` is only a warning: the node can decrypt the key ring, but
                         its key file or KMS needs attention.
            description: SecretsStatus reports whether a node can decrypt the secrets that its region stores.
        ServedCertificate:
            type: object
            properties:
                certificate:
                    type: string
                    description: |-
                        The name of a `certificate` resource, or the absolute path of a PEM file with the certificate
                         chain, server certificate first. `NAMESPACE/NAME` and `TENANT/NAMESPACE/NAME` refer to a
                         certificate of a namespace in `serves`.
                         Required.
                         Limit: at most 1,024 characters.
                key:
                    type: string
                    description: |-
                        The absolute path of the private key file. Must be set if `certificate` is a path, and is not
                         valid otherwise.
                         Limit: at most 1,024 characters.
                hosts:
                    type: array
                    items:
                        type: string
                    description: |-
                        Reserves the certificate for these exact server names (SNI), for which it is preferred to all others.
                         Only valid for `https` without `http3` and `acme`, and not for the first certificate. Requires the
                         built-in proxy: Envoy does not serve the certificate.
                         Default: the names for which it is valid.
                         Limit: at most 256 names in a listener.
            description: |-
                A server certificate and its key: either a `certificate` resource in the gateway's namespace, or
                 PEM files on the host of each proxy.
        ServedHosts:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant whose routes serve the hosts.
                         Default: the tenant of the gateway.
                         Limit: at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace whose routes serve the hosts.
                         Default: `default`.
                         Limit: at most 63 characters.
                hosts:
                    type: array
                    items:
                        type: string
                    description: |-
                        Exact host names, wildcards such as `*.shop.example`, or `*` for all hosts. A pattern can
                         appear in only one entry.
                         Required.
                         Limit: at most 10,000 hosts across all entries, each up to 253 characters.
                scripts:
                    type: boolean
                    description: |-
                        Allows the Lua scripts of another tenant to run. A script can exhaust the memory of the proxy,
                         so routes with scripts respond with status 503 unless this is set.
                         Default: `false`.
                access_log:
                    allOf:
                        - $ref: '#/components/schemas/AccessLog'
                    description: |-
                        A separate access log for the requests that this namespace serves. An OTLP collector is looked
                         up in that namespace. The log is configured here instead of by the tenant because changing it
                         drains the connections of all tenants.
                         Limit: one per namespace, 100 per gateway.
            description: |-
                Hosts of a gateway that are assigned to a namespace. At least one of `tenant` and `namespace`
                 must be set.
        Service:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the service. `global`, `ns` and `service` are reserved.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                protocol:
                    type: integer
                    description: |-
                        The protocol of the default port.
                         Default: `http`.
                    format: enum
                ports:
                    type: array
                    items:
                        $ref: '#/components/schemas/Port'
                    description: |-
                        Named ports in addition to the default port.
                         Limit: at most 32 entries.
                metadata:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        Arbitrary key-value pairs.
                         Limit: at most 64 entries; keys up to 128 bytes, values up to 4,096 bytes.
                fail_closed:
                    type: boolean
                    description: |-
                        Controls discovery when no region has a healthy instance. If true, clients receive no
                         endpoints. If false, they receive the last known endpoints, marked as such. Draining instances
                         and instances that were never checked are always excluded.
                         Default: `false`.
                tls:
                    allOf:
                        - $ref: '#/components/schemas/BackendTLS'
                    description: |-
                        Enables TLS on all ports of all instances, and configures how proxies and health checks verify
                         them. Write `tls: {}` to use the defaults.
                         Default: plaintext.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
                proxy_protocol:
                    type: integer
                    description: |-
                        Makes proxies start each connection to an instance with a PROXY protocol header, which carries the
                         client's address.
                         Default: no header.
                    format: enum
                private_connections:
                    type: boolean
                    description: |-
                        Gives each client connection its own connections to the instances. Set it for a service that
                         authenticates connections instead of requests, as NTLM does.
                         Default: `false`.
                idle_timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long a proxy keeps an unused HTTP connection to an instance. Keep it below the time after which the
                         instances close such connections.
                         Default: `4s` for HTTP/1.1, and `1m` for HTTP/2 and gRPC.
                         Limit: 100ms to 24h.
                keep_header_case:
                    type: boolean
                    description: |-
                        Keeps the letter case of the header names in responses, if both the instance and the client use HTTP/1.
                         For requests, set the same field of the gateway's listener.
                         Default: `false`, so names are sent in lower case.
                remove:
                    type: array
                    items:
                        type: string
                    description: |-
                        Confirms that the write removes a setting: `tls`. A write that omits `tls` is rejected if the stored
                         service has it, unless this list names it. The list is not stored.
                         Limit: at most 8 entries.
            description: |-
                A service definition sets the protocol, named ports and TLS settings of a service. The definition
                 is optional: a service exists as soon as it has an instance, and uses the defaults until it is
                 defined. In a federation, the definition has one home region, while instances can be registered
                 in any region.
        ServiceCounts:
            type: object
            properties:
                total:
                    type: integer
                    format: uint32
                passing:
                    type: integer
                    format: uint32
                warning:
                    type: integer
                    format: uint32
                critical:
                    type: integer
                    format: uint32
                empty:
                    type: integer
                    format: uint32
            description: ServiceCounts holds numbers of services, by health.
        ServiceSummary:
            type: object
            properties:
                name:
                    type: string
                protocol:
                    type: integer
                    format: enum
                defined:
                    type: boolean
                instances:
                    type: integer
                    format: uint32
                passing:
                    type: integer
                    format: uint32
                warning:
                    type: integer
                    format: uint32
                critical:
                    type: integer
                    format: uint32
                draining:
                    type: integer
                    format: uint32
                tags:
                    type: array
                    items:
                        type: string
                zones:
                    type: array
                    items:
                        type: string
                tenant:
                    type: string
                namespace:
                    type: string
                regions:
                    type: array
                    items:
                        type: string
                    description: |-
                        The regions that have instances, starting with this region. The instance counts cover all of
                         them.
                sources:
                    type: array
                    items:
                        $ref: '#/components/schemas/Source'
                    description: |-
                        The latest visible revision and the age of the local copy for each region: first those in
                         `regions`, in the same order, then the home of the definition and those in `summary_regions`,
                         unless already listed.
                summary_regions:
                    type: array
                    items:
                        type: string
                    description: |-
                        The other regions that export a summary of the service. The instance counts do not include
                         these summaries.
                health:
                    type: integer
                    format: enum
                consul_names:
                    type: array
                    items:
                        type: string
                    description: |-
                        The names under which Consul clients have registered the service, if they differ from `name`.
                         `name_contains` also matches them.
            description: ServiceSummary is one entry in a list of services.
        SetMaintenanceRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                service:
                    type: string
                id:
                    type: string
                enable:
                    type: boolean
                    description: True starts maintenance or changes its reason. False ends it.
                reason:
                    type: string
                    description: |-
                        Why the instance is in maintenance.
                         Limit: at most 4,096 bytes.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        SetMaintenanceResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                instance:
                    $ref: '#/components/schemas/Instance'
        SetRegionCostRequest:
            type: object
            properties:
                region:
                    type: string
                    description: The name or ID of a peer.
                cost:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The cost. If omitted, the measured round-trip time is used.
                         Limit: 0s to 10s.
        SetRegionCostResponse:
            type: object
            properties:
                costs:
                    type: array
                    items:
                        $ref: '#/components/schemas/RegionCost'
                    description: All configured costs, by region.
        SetSurvivalRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                survive:
                    type: integer
                    format: enum
                home:
                    type: string
                    description: |-
                        With SURVIVE_REGION, the region that leads while it is healthy. With SURVIVE_NODE, the new home.
                         Default: the current home, or the preferred region of a namespace that survives already.
                regions:
                    type: array
                    items:
                        type: string
                    description: |-
                        The regions that store the namespace, apart from the witness.
                         Default: those of the existing group, or else the members of the tenant.
                         For a namespace that survives already, other regions or another witness change the members of its group.
                witness:
                    type: string
                    description: A further region with one voter, which stores all data too.
                dry_run:
                    type: boolean
                    description: Runs the checks and changes nothing.
                id:
                    type: string
                    description: The `id` of the previous response. The call then only waits for that change.
                allow_member_change:
                    type: boolean
                    description: Without this, the call fails if it would change the members of a group that is in use.
                allow_survive_node:
                    type: boolean
                    description: Without this, the call fails if it would take the namespace out of its group.
        SetSurvivalResponse:
            type: object
            properties:
                progress:
                    $ref: '#/components/schemas/MoveProgress'
                id:
                    type: string
                    description: Identifies the change, once it has begun.
                regions:
                    type: array
                    items:
                        type: string
                    description: The names of the regions that store the namespace afterwards, including the witness.
                witness:
                    type: string
                home:
                    type: string
                    description: The preferred leader, or the new home.
        SetTenantQuotaRequest:
            type: object
            properties:
                tenant:
                    type: string
                max_entries:
                    type: string
                    description: |-
                        The number of entries in the region.
                         Limit: at most 1,000,000,000.
                max_bytes:
                    type: string
                    description: |-
                        The number of bytes in the region.
                         Limit: at most 1 PiB.
                max_instances:
                    type: string
                    description: |-
                        The number of instances in the region.
                         Limit: at most 1,000,000,000.
                max_requests:
                    type: string
                    description: |-
                        The number of API calls per second on each node.
                         Limit: at most 1,000,000,000.
                max_watches:
                    type: string
                    description: |-
                        The number of open watches on each node.
                         Limit: at most 1,000,000,000.
                max_proxies:
                    type: string
                    description: |-
                        The number of open xDS streams on each node.
                         Limit: at most 1,000,000,000.
                options:
                    $ref: '#/components/schemas/WriteOptions'
            description: A limit that is omitted keeps its value, and 0 removes a limit. At least one must be present.
        SetTenantQuotaResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                quota:
                    $ref: '#/components/schemas/TenantQuota'
                warnings:
                    type: array
                    items:
                        type: string
                    description: A human-readable warning for each limit that is below its usage.
        SharedAccess:
            type: object
            properties:
                region:
                    type: string
                access:
                    $ref: '#/components/schemas/LinkAccess'
                tokens:
                    type: integer
                    format: uint32
                roles:
                    type: integer
                    format: uint32
                bindings:
                    type: integer
                    format: uint32
                revoked:
                    type: integer
                    description: The number of `tokens` that this region has revoked.
                    format: uint32
                home:
                    type: string
                    description: The region that has taken these records over, if any.
            description: SharedAccess counts what one region shares with a tenant of this region.
        SharedRecords:
            type: object
            properties:
                tenant:
                    type: string
                kind:
                    type: string
                count:
                    type: string
                names:
                    type: array
                    items:
                        type: string
                    description: The first 100 names, if the caller may list the kind in the tenant.
                reason:
                    type: string
                    description: Why the records are not taken over, and what to do.
        SharedTenant:
            type: object
            properties:
                name:
                    type: string
                    description: The name of the tenant in that region.
                uid:
                    type: string
                    description: The UID of the tenant in that region.
                members:
                    type: object
                    additionalProperties:
                        type: string
                    description: |-
                        The UID of the tenant in each other member, by region ID. An entry stays after its peer or its
                         link is removed, so that it is not introduced again. The UID is empty if the region had already
                         been removed when it was introduced.
                removed_placements:
                    type: array
                    items:
                        type: string
                    description: |-
                        The placements that were removed in that region, which it does not copy from the members again.
                         Each is the first 8 bytes of the SHA-256 hash of `NAMESPACE/PREFIX`.
            description: SharedTenant is a tenant that a region shares with the other members of a federation.
        SharedToken:
            type: object
            properties:
                origin:
                    type: string
                    description: The ID of the region that created the token.
                accessor:
                    type: string
            description: SharedToken identifies a token in all regions.
        Source:
            type: object
            properties:
                region:
                    type: string
                    description: The region that owns the record.
                revision:
                    type: string
                    description: |-
                        The revision of the owning region at which the record, or one of its checks or check statuses,
                         last changed. For records with a single home, this is the ETag and the value that
                         `expect_revision` and `to_revision` refer to.
                age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The time since the responding region last confirmed that its copy was up to date. For its own
                         records, this is the age of the response: 0s for a write or a linearizable read, and otherwise
                         the time since the node last confirmed that it was up to date. Absent if unknown, and in watch
                         events for the responding region's own records.
                incarnation:
                    type: string
                    description: |-
                        The incarnation of the owning region that `revision` belongs to. Together they identify a
                         position in a single history. 0 if unknown, which is the case for records imported by an
                         earlier version and for regions that do not federate.
                home_age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        For a read-only copy of a secret, which the responding region stores as its own record: the
                         time since it last confirmed that it was up to date with the secret's home. Absent if unknown.
                override_expires:
                    type: string
                    description: |-
                        Set if the value is an override of the responding region. `revision` is then a number that no
                         stored version has, and a write that refers to it is rejected.
                    format: date-time
            description: |-
                The region in which a record was written, and the staleness of the local copy. Over HTTP, the
                 headers `X-Supercluster-Source-Region`, `-Source-Revision`, `-Source-Incarnation` and
                 `-Source-Age` carry these values for the region with the oldest copy in the response, and
                 `X-Supercluster-Sources` carries the number of regions.
        SourcePosition:
            type: object
            properties:
                region:
                    type: string
                    description: The region that owns the records.
                revision:
                    type: string
                    description: |-
                        Every change that the region made up to this revision has been sent or predates the watch. This
                         covers only the watched kinds and the records that are visible in the responding region. 0 if
                         unknown: during the initial import, and while records are reevaluated after a selector, tenant
                         link or placement has changed.
                age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The time since the responding region last confirmed that its copy was up to date. Absent if
                         unknown.
                incarnation:
                    type: string
                    description: The incarnation of the owning region that `revision` belongs to.
                channels:
                    type: array
                    items:
                        $ref: '#/components/schemas/ChannelPosition'
                    description: The positions of the channels that carry the watched kinds.
            description: SourcePosition describes the progress of a watch through the records of another region.
        StartApplySetRequest:
            type: object
            properties:
                set:
                    $ref: '#/components/schemas/ApplySet'
        StartApplySetResponse:
            type: object
            properties:
                run:
                    type: string
                    description: Identifies the run in later calls.
        StartBrowserLoginRequest:
            type: object
            properties:
                issuer:
                    type: string
                    description: The name of an issuer that has a client ID.
                redirect_url:
                    type: string
                    description: |-
                        The URL of `/ui/callback`, as the browser reaches it. It must be registered at the provider, and
                         use https unless its host is loopback.
                state:
                    type: string
                    description: A random value that the provider returns with the code. The page must compare the two.
                nonce:
                    type: string
                    description: A random value that the provider puts into the ID token.
                code_challenge:
                    type: string
                    description: The SHA-256 hash of the code verifier, in base64url without padding (RFC 7636).
        StartBrowserLoginResponse:
            type: object
            properties:
                authorization_url:
                    type: string
                    description: The https URL to navigate to.
        Error:
            type: object
            required: [kind, message]
            properties:
                kind:
                    type: string
                    description: The error kind, one of those listed in docs/reference/errors.md. Programs should use this field to distinguish errors.
                message:
                    type: string
                    description: A human-readable description of the error.
                field:
                    type: string
                    description: The request field that caused the error.
                hint:
                    type: string
                    description: A suggestion for how to fix the error.
                reason:
                    type: string
                    description: A stable code that tells errors of one kind apart, as listed in docs/reference/errors.md. Most errors have none.
                details:
                    type: object
                    additionalProperties:
                        type: string
                    description: The values that go with the reason code.
                revision:
                    type: string
                    description: Depending on the error kind, the oldest retained revision (compacted), the latest revision (future-revision), the current revision of the record (conflict) or the revision to resume from (slow-consumer).
                request_id:
                    type: string
                    description: The request ID, which also appears in the X-Request-Id header and in the server log.
                retry_after_seconds:
                    type: integer
                    description: The number of seconds to wait before retrying.
            description: Error is the body of every error response.
        Subject:
            type: object
            properties:
                token:
                    type: string
                    description: |-
                        The name of a token of the binding's tenant. In a region-wide binding, the name of a
                         region-wide token.
                oidc:
                    allOf:
                        - $ref: '#/components/schemas/OIDCSubject'
                    description: A user or a group of an OIDC or JWT issuer.
                kubernetes:
                    allOf:
                        - $ref: '#/components/schemas/KubernetesSubject'
                    description: A Kubernetes service account.
                region:
                    allOf:
                        - $ref: '#/components/schemas/RegionSubject'
                    description: Callers whose requests another region forwards to this region.
                certificate:
                    type: string
                    description: The name in a client certificate that the CA of the API listeners has signed.
            description: A subject selects callers. Set exactly one field.
        SubscribeRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                targets:
                    type: array
                    items:
                        $ref: '#/components/schemas/SubscribeTarget'
                    description: 'Limit: 1 to 10,000.'
                once:
                    type: boolean
                    description: |-
                        Ends the stream after the current state of every target has been sent. The targets must not
                         state a position.
                heartbeat:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The maximum interval between messages.
                         Default: 5s.
                         Limit: 1s to 1m.
        SubscribeResponse:
            type: object
            properties:
                updates:
                    type: array
                    items:
                        $ref: '#/components/schemas/TargetUpdate'
                more:
                    type: boolean
                    description: |-
                        True if the next message continues this one. The client must not apply any update until it
                         has received a message without `more`, and then applies all of them, in order.
                revision:
                    type: string
                    description: |-
                        After applying the updates, every target without an error is complete up to this revision.
                         0 advances no target.
                epoch:
                    type: string
                    description: |-
                        Identifies the history that revisions belong to. It changes when the region is restored, or
                         the namespace is recreated.
                age_ms:
                    type: string
                    description: The time since the server last confirmed that it is up to date.
                region:
                    type: string
                    description: The name of the server's region.
                behind:
                    type: boolean
                    description: |-
                        True while the server replays the changes that resumed targets missed before the stream
                         started. The first complete message without it marks the end of that replay.
        SubscribeTarget:
            type: object
            properties:
                kind:
                    type: string
                    description: |-
                        `config`, `flag`, `service` or `secret`. The entries of a `secret` target state the current
                         version, and never contain its value.
                names:
                    type: array
                    items:
                        type: string
                    description: |-
                        The names of the records. A `service` target has exactly one. If there are none, the target
                         selects every record whose name starts with `prefix`.
                         Limit: at most 64.
                prefix:
                    type: string
                    description: Cannot be combined with `names`.
                raw:
                    type: boolean
                    description: 'For `config`: sends values as they are stored, instead of converting them to JSON.'
                expand_region:
                    type: boolean
                    description: 'For `config`: replaces `{region}` in `names` with the name of the server''s region.'
                port:
                    type: string
                    description: |-
                        For `service`: the named port.
                         Default: the default port.
                tag:
                    type: string
                    description: 'For `service`: selects only the instances with this tag.'
                zone:
                    type: string
                    description: 'For `service`: the zone of the client.'
                epoch:
                    type: string
                    description: The `epoch` of the message that last advanced this target. Empty if the client has no copy.
                revision:
                    type: string
                    description: The revision up to which the client's copy is complete. 0 if the client has no copy.
            description: SubscribeTarget selects records of one kind, which the client updates as a unit.
        SuggestIntentionsResponse:
            type: object
            properties:
                intentions:
                    type: array
                    items:
                        $ref: '#/components/schemas/Intention'
                warnings:
                    type: array
                    items:
                        type: string
                    description: The calls that the intentions do not cover, such as those without a certificate.
                window:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The period that was observed.
                header:
                    allOf:
                        - $ref: '#/components/schemas/ReadHeader'
                    description: The state of the stored intentions that the calls were compared with.
        Superseded:
            type: object
            properties:
                region:
                    type: string
                    description: The former home.
                kept:
                    allOf:
                        - $ref: '#/components/schemas/Resource'
                    description: The version that the former home set aside.
                current:
                    allOf:
                        - $ref: '#/components/schemas/Resource'
                    description: The record in effect. Absent if no record has this name.
                deleted:
                    type: boolean
                    description: Set if the former home had deleted the record. `kept` is absent then.
            description: Superseded pairs a record of a former home with the record that is in effect.
        SupersededData:
            type: object
            properties:
                region:
                    type: string
                    description: The region that it comes from.
                kind:
                    type: string
                    description: One of `key`, `secret`, `certificate`, `transit-key` and `api-object`.
                name:
                    type: string
                    format: bytes
                value:
                    type: string
                    description: The value of a key that a backup has brought back.
                    format: bytes
                copy:
                    type: boolean
                    description: Set for a copy that a retirement has left. This region serves it until a client deletes it.
            description: |-
                SupersededData is a key, a secret or an object of the Vault, Consul or etcd API that another store
                 serves. Either a backup has brought it back into a namespace that survives its region, or an
                 abandoned retirement has left a copy of it.
        SurvivingNamespace:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                state:
                    type: string
                    description: One of `enabling`, `surviving` and `disabling`.
                waiting:
                    type: string
                    description: What a change is waiting for.
            description: A namespace that the group stores, or is about to.
        TLSCertificate:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                chain:
                    type: string
                    description: |-
                        The certificate chain in PEM format: the server certificate first, followed by the intermediate
                         certificates. An expired certificate is rejected. It is required unless `acme` is set, in which
                         case the region writes it and ignores the value in a request.
                         Limit: at most 64 KiB.
                key:
                    type: string
                    description: |-
                        The private key in PEM format, without a passphrase. It is required when the certificate is
                         created; if an update omits it, the stored key is kept. The API never returns it. Not valid
                         with `acme`.
                         Limit: at most 16 KiB.
                names:
                    type: array
                    items:
                        type: string
                    description: |-
                        The DNS names and IP addresses for which the certificate is valid.
                         Output only.
                expires:
                    type: string
                    description: |-
                        The time at which the certificate expires.
                         Output only.
                    format: date-time
                sealed:
                    allOf:
                        - $ref: '#/components/schemas/SealedKey'
                    description: |-
                        The encrypted private key as the region stores it. It is removed from every response.
                         Output only.
                regions:
                    type: array
                    items:
                        type: string
                    description: |-
                        The peer regions that receive a copy, by name or ID. The key is encrypted for these regions
                         only. An update that adds a region must include `key`, unless the certificate was issued
                         through `acme`.
                         Limit: at most 64 entries.
                origin:
                    type: string
                    description: |-
                        For a copy, the region that shares the certificate.
                         Output only.
                acme:
                    allOf:
                        - $ref: '#/components/schemas/ACME'
                    description: Obtains the certificate from a certificate authority (CA) with the ACME protocol, and renews it.
                status:
                    allOf:
                        - $ref: '#/components/schemas/ACMEStatus'
                    description: |-
                        The progress of `acme`. It is absent for uploaded certificates and for copies.
                         Output only.
                automatic:
                    type: boolean
                    description: |-
                        Whether the region created the certificate for a listener with `acme`. It deletes such a certificate
                         when no listener has needed it for 24 hours. Only its `acme.reissue` can be changed.
                         Output only.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
            description: |-
                A certificate holds a TLS certificate chain and its private key. Gateways that serve its namespace
                 refer to it by name. The key is encrypted at rest, which requires `secrets.key` on every server.
                 A certificate stays in its region unless it names other `regions`. With `acme`, the region
                 obtains and renews the certificate itself.
        Target:
            type: object
            properties:
                kind:
                    type: integer
                    description: |-
                        The type of target.
                         Required.
                    format: enum
                name:
                    type: string
                    description: |-
                        The name of the gateway, listener, service or route. Must be omitted for a namespace or a
                         tenant, and set otherwise.
                         Limit: at most 63 characters.
                gateway:
                    type: string
                    description: |-
                        The gateway that the listener belongs to. Must be set for a listener, and omitted otherwise.
                         Limit: at most 63 characters.
            description: The target of a traffic policy, in the policy's namespace.
        TargetEntry:
            type: object
            properties:
                name:
                    type: string
                    description: The name of the record. For a target with `names`, it is spelled as in the request.
                revision:
                    type: string
                    description: The revision of the last change in this region. 0 for a service.
                deleted:
                    type: boolean
                    description: True if the record was deleted.
                format:
                    type: string
                    description: |-
                        `json` if `value` is a JSON document, and `text` if it is plain text. With `raw`, the stored
                         format, which can also be `yaml` or `toml`.
                value:
                    type: string
                error:
                    type: string
                    description: The reason why the value has no JSON form. `value` is empty in that case.
                override:
                    type: boolean
                    description: True if the value is an override of the server's region. Absent otherwise.
            description: TargetEntry is the state of one record.
        TargetError:
            type: object
            properties:
                kind:
                    type: string
                    description: An error kind, such as `denied` or `invalid`.
                message:
                    type: string
                hint:
                    type: string
            description: TargetError is the reason why a target is not served.
        TargetUpdate:
            type: object
            properties:
                target:
                    type: integer
                    description: The index of the target in the request.
                    format: uint32
                replace:
                    type: boolean
                    description: True if the client must discard its copy before it applies `entries`.
                entries:
                    type: array
                    items:
                        $ref: '#/components/schemas/TargetEntry'
                revision:
                    type: string
                    description: The revision up to which the target is complete after this update.
                error:
                    allOf:
                        - $ref: '#/components/schemas/TargetError'
                    description: |-
                        Set if the server does not serve the target, for example because the caller lacks a
                         permission. The stream continues for the other targets and never mentions this one again.
                source_age_ms:
                    type: string
                    description: |-
                        For a `config` or `flag` target that selects records of other regions: the age of this region's
                         oldest copy of them. It is set while that age is above 5s, and is 0 once when it no longer is.
                         The last value applies until another one is sent, or the stream ends.
            description: TargetUpdate changes the client's copy of one target.
        Telemetry:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                target:
                    allOf:
                        - $ref: '#/components/schemas/Target'
                    description: |-
                        The traffic that the policy applies to: a tenant, namespace, gateway, listener, service or
                         route.
                         Required.
                access_log:
                    allOf:
                        - $ref: '#/components/schemas/AccessLog'
                    description: |-
                        The access log.
                         Default: no access log.
                tracing:
                    allOf:
                        - $ref: '#/components/schemas/Tracing'
                    description: |-
                        Distributed tracing.
                         Default: no tracing.
                locked:
                    type: array
                    items:
                        type: string
                    description: |-
                        The top-level fields of this policy that policies with a more specific target cannot override.
                         Not valid when the target is a listener.
                         Limit: at most 16 entries.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
                rollout:
                    allOf:
                        - $ref: '#/components/schemas/Rollout'
                    description: |-
                        Rolls out a new version of the policy in stages.
                         Default: all proxies receive it at once.
            description: |-
                A telemetry policy configures the access logs and tracing of proxies. At least one of
                 `access_log` and `tracing` must be set. Both are listener settings, so the full configuration
                 requires a tenant, namespace, gateway or listener as the target. A policy for a service or a
                 route can only set `tracing.percent`, or disable logging or tracing for its requests with
                 `access_log: {}` or `tracing: {}`.
        Tenant:
            type: object
            properties:
                name:
                    type: string
                    description: |-
                        The name of the tenant.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                description:
                    type: string
                    description: |-
                        A free-form description.
                         Limit: at most 1,024 bytes.
                uid:
                    type: string
                    description: |-
                        The 16-byte ID, in hexadecimal, that identifies the tenant in federation and in backups.
                         Output only.
                id:
                    type: integer
                    description: |-
                        The numeric ID within this region. IDs are never reused.
                         Output only.
                    format: uint32
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
            description: |-
                A tenant is the unit of isolation, with its own namespaces, quotas and policies. Creating a
                 tenant also creates its `default` namespace. Writing an existing tenant updates only its
                 description.
        TenantQuota:
            type: object
            properties:
                tenant:
                    type: string
                entries:
                    allOf:
                        - $ref: '#/components/schemas/QuotaUsage'
                    description: Config entries, service definitions, routes, policies and other documents, except instances.
                bytes:
                    allOf:
                        - $ref: '#/components/schemas/QuotaUsage'
                    description: The size of the names and current values of entries, instances and health checks.
                instances:
                    allOf:
                        - $ref: '#/components/schemas/QuotaUsage'
                    description: Registered service instances.
                requests:
                    allOf:
                        - $ref: '#/components/schemas/QuotaUsage'
                    description: API calls per second. The usage is the number of calls accepted in the last full second.
                watches:
                    allOf:
                        - $ref: '#/components/schemas/QuotaUsage'
                    description: Open watches.
                proxies:
                    allOf:
                        - $ref: '#/components/schemas/QuotaUsage'
                    description: Open xDS streams.
                group_entries:
                    allOf:
                        - $ref: '#/components/schemas/QuotaUsage'
                    description: |-
                        The entries of the namespaces that survive their region, which their group counts separately.
                         Absent unless the server has a replica that stores a namespace of the tenant.
                group_bytes:
                    allOf:
                        - $ref: '#/components/schemas/QuotaUsage'
                    description: The bytes of those namespaces in the group.
            description: |-
                TenantQuota holds the limits of a tenant and its usage. Records that were imported from other
                 regions are not counted.
        Term:
            type: object
            properties:
                namespace:
                    type: string
                kind:
                    type: string
                    description: |-
                        One of `service`, `instance`, `check`, `check-status`, `route`, `config` and `summary`, or the
                         number of another kind.
                name:
                    type: string
                    description: A name prefix, or the full name if `exact` is set.
                exact:
                    type: boolean
            description: Term is one term of a selector. An empty field matches everything.
        TestWebhookRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
        TestWebhookResponse:
            type: object
            properties:
                delivered:
                    type: boolean
                    description: True if the receiver responded with a 2xx status.
                status_code:
                    type: integer
                    description: The HTTP status of the response, or 0 if there was none.
                    format: uint32
                error:
                    type: string
                    description: Why the event was not delivered.
                duration:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                id:
                    type: string
                    description: The ID of the test event.
                node:
                    type: string
                    description: The node that sent the event.
        TimelineEvent:
            type: object
            properties:
                time:
                    type: string
                    description: When the recording node learned of the change.
                    format: date-time
                type:
                    type: string
                    description: One of `instance`, `health`, `region`, `policy`, `drain` and `spill`.
                name:
                    type: string
                    description: The name of the instance, region, resource or service that changed.
                region:
                    type: string
                    description: The region of an instance, or the region whose state or drain changed.
                description:
                    type: string
                    description: A human-readable description of the change.
                author:
                    type: string
                    description: The principal that changed a policy or a drain, if known.
                kind:
                    type: string
                    description: For the type `policy`, the kind of the resource, such as `failover`, `route` or `service`.
                namespace:
                    type: string
                    description: For the type `policy`, the namespace of the resource.
                output:
                    type: string
                    description: The output of the failing check, if the caller may read the instance.
                shares:
                    type: object
                    additionalProperties:
                        type: number
                        format: double
                    description: For the type `spill`, the fraction of requests that each region receives after the change.
            description: TimelineEvent is one change.
        TimelineGap:
            type: object
            properties:
                start:
                    type: string
                    format: date-time
                end:
                    type: string
                    format: date-time
            description: TimelineGap is a period without a record.
        Timeouts:
            type: object
            properties:
                total:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The maximum time from the end of the request to the end of the response, including retries.
                         Default: no timeout.
                         Limit: 0s, or 1ms to 24h.
                idle:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The maximum time without data in either direction.
                         Default: `1h` on edge proxies, no timeout on sidecars.
                         Limit: 0s, or 1ms to 24h.
                try:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The timeout for each attempt. It cannot exceed `total`.
                         Default: no timeout.
                         Limit: 0s, or 1ms to 24h.
            description: Request timeouts. `0s` disables a timeout that is inherited from a more general policy.
        Token:
            type: object
            properties:
                tenant:
                    type: string
                    description: The tenant that the token is bound to. `*` for region-wide tokens and logins.
                name:
                    type: string
                    description: The name of the token, or the identity of a login.
                accessor:
                    type: string
                    description: The public part of the token, which follows `sct_`. It identifies the token in the audit log.
                description:
                    type: string
                created:
                    type: string
                    format: date-time
                expires:
                    type: string
                    description: Not set if the token does not expire.
                    format: date-time
                creator:
                    type: string
                    description: The caller that created the token.
                login:
                    type: boolean
                    description: True if the token was issued by a login.
                roles:
                    type: array
                    items:
                        $ref: '#/components/schemas/RoleGrant'
                    description: The roles that bindings grant to the token.
                regions:
                    type: array
                    items:
                        type: string
                    description: The regions with which the token is shared.
                origin:
                    type: string
                    description: The region that created the token, if that is another region. `name` is then `NAME@ORIGIN`.
                home:
                    type: string
                    description: |-
                        The region in which a revocation applies to all regions, if that is another region. It differs from
                         `origin` after a takeover.
                api:
                    type: string
                    description: 'The API that issued the credential: `native`, `vault`, `consul` or `etcd`. Set only with `all`.'
                namespace:
                    type: string
                    description: The namespace of a credential of another API.
                policies:
                    type: array
                    items:
                        type: string
                    description: The policies or roles that a credential of another API has there.
            description: Token describes a token without its secret.
        Tracing:
            type: object
            properties:
                service:
                    type: string
                    description: |-
                        A service in the policy's namespace that accepts spans as OTLP over gRPC.
                         Default: the service of a more general policy.
                         Limit: at most 63 characters.
                port:
                    type: string
                    description: |-
                        The named port of the service.
                         Default: the default port.
                         Limit: at most 63 characters.
                percent:
                    type: number
                    description: |-
                        The sampling percentage for requests without a `traceparent` header.
                         Default: `100`.
                         Limit: 0 to 100.
                    format: double
            description: |-
                Export of request spans to a collector. A request with a `traceparent` header continues that
                 trace and follows its sampling decision.
        Traffic:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                    description: The name of the service, route or proxy.
                port:
                    type: string
                    description: For a service, the named port that receives the requests. Empty for the default port.
                proxies:
                    type: integer
                    description: The number of proxies that reported the traffic.
                    format: uint32
                requests_per_second:
                    type: number
                    format: double
                error_percent:
                    type: number
                    description: The percentage of responses with status 500 to 599, from either the service or the proxy.
                    format: double
                p50:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The median response time. Absent if there were no responses.
                p99:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The 99th percentile of the response time. Absent if there were no responses.
                active_requests:
                    type: string
                    description: |-
                        The number of requests in flight. Absent for a route, because Envoy does not count them per
                         route.
                connections:
                    type: string
                healthy_backends:
                    type: integer
                    description: For a service, the number of instances that can receive requests.
                    format: uint32
                ejected_backends:
                    type: integer
                    description: |-
                        For a service, the highest number of instances that any one proxy has ejected because of
                         failures.
                    format: uint32
                answers:
                    type: array
                    items:
                        type: number
                        format: double
                    description: 'Responses per second by status class: 1xx, 2xx and so on.'
                times:
                    type: array
                    items:
                        type: number
                        format: double
                    description: |-
                        Responses per second by response time. The buckets are not cumulative. Their upper bounds are
                         0.5, 1, 2, 5, 10, 20, 50, 100, 200 and 500 milliseconds and 1, 2, 5, 10 and 30 seconds,
                         followed by an unbounded bucket.
            description: Traffic holds the metrics of one service, route or proxy.
        TrafficChange:
            type: object
            properties:
                role:
                    type: string
                    description: One of `edge`, `sidecar` and `grpc`.
                tenant:
                    type: string
                    description: The tenant of the clients.
                namespace:
                    type: string
                gateway:
                    type: string
                    description: The gateway that the clients act as. Empty if there is none.
                clients:
                    type: integer
                    format: uint32
                kind:
                    type: string
                    description: |-
                        The type of configuration that changes: `routes` (of hosts), `service`, `listener` or
                         `certificate`.
                names:
                    type: array
                    items:
                        type: string
                    description: The names of the first 20 changed items.
                more:
                    type: integer
                    description: The number of changed items that `names` omits.
                    format: uint32
            description: TrafficChange describes a configuration change for a group of clients.
        TrafficPoint:
            type: object
            properties:
                time:
                    type: string
                    description: The end of the interval.
                    format: date-time
                requests_per_second:
                    type: number
                    format: double
                error_percent:
                    type: number
                    description: The percentage of responses with status 500 to 599.
                    format: double
                p50:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The median response time. Absent if there were no responses.
                p99:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The 99th percentile of the response time. Absent if there were no responses.
                answers:
                    type: array
                    items:
                        type: number
                        format: double
                    description: 'Responses per second by status class: 1xx, 2xx and so on.'
                times:
                    type: array
                    items:
                        type: number
                        format: double
                    description: |-
                        Responses per second by response time, in the buckets of `Traffic.times`. Set only in calls
                         between nodes.
            description: TrafficPoint holds the average rates of one interval.
        TrafficRejection:
            type: object
            properties:
                proxy:
                    type: string
                node:
                    type: string
                    description: The server that the client is connected to.
                type:
                    type: string
                    description: 'The xDS resource type: `cluster`, `endpoint`, `listener`, `route`, `host` or `secret`.'
                resource:
                    type: string
                    description: The name of the xDS resource.
                reason:
                    type: string
                    description: The error message from the client.
                time:
                    type: string
                    format: date-time
                held_back:
                    type: boolean
                    description: |-
                        True if no client has accepted the latest version of the resource. Clients that request the
                         resource then receive the last acknowledged version.
                record:
                    type: string
                    description: |-
                        For a resource that is held back, the probable cause, such as `route shop`. This is the most
                         recently written record that contributes to the resource.
            description: TrafficRejection describes an xDS resource that a client has rejected.
        TrafficStatus:
            type: object
            properties:
                kind:
                    type: string
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                state:
                    type: integer
                    format: enum
                conflicts:
                    type: array
                    items:
                        type: string
                    description: Other policies of the same kind for the same target, written concurrently in other regions.
                clients:
                    type: integer
                    description: The number of connected proxies and gRPC clients whose configuration the resource affects.
                    format: uint32
                applied:
                    type: integer
                    description: |-
                        The number of those clients that have acknowledged the latest version of all affected
                         configuration.
                    format: uint32
                rejections:
                    type: array
                    items:
                        $ref: '#/components/schemas/TrafficRejection'
                    description: The rejections, at most 20 per node.
                warnings:
                    type: array
                    items:
                        type: string
                    description: |-
                        Warnings about probable mistakes and settings that gRPC clients ignore, as returned when the
                         resource is written.
                rollout:
                    type: string
                    description: |-
                        For a policy that is rolling out, the current step. For a policy that was rolled back, the
                         reason.
                unconfirmed:
                    type: array
                    items:
                        type: string
                    description: |-
                        For an intention or a mesh policy, the healthy instances of this region that must enforce it,
                         but whose sidecar or gRPC server is connected to no responding node. They count as clients that
                         have not acknowledged it. At most 20 are listed, as `NAMESPACE/SERVICE/ID`.
            description: |-
                TrafficStatus is the delivery status of a route, gateway, certificate, traffic policy or service
                 definition.
        Transform:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                target:
                    allOf:
                        - $ref: '#/components/schemas/Target'
                    description: |-
                        The traffic that the policy applies to: a tenant, namespace, gateway, service or route.
                         Required.
                request:
                    allOf:
                        - $ref: '#/components/schemas/MessageChange'
                    description: Changes to requests.
                response:
                    allOf:
                        - $ref: '#/components/schemas/MessageChange'
                    description: Changes to responses.
                cors:
                    allOf:
                        - $ref: '#/components/schemas/Cors'
                    description: Cross-origin resource sharing (CORS).
                compress:
                    allOf:
                        - $ref: '#/components/schemas/Compress'
                    description: Response compression.
                lua:
                    type: string
                    description: |-
                        A Lua 5.1 script that defines `envoy_on_request(handle)`, `envoy_on_response(handle)` or both.
                         Limit: at most 16 KiB.
                ext_proc:
                    allOf:
                        - $ref: '#/components/schemas/ExtProc'
                    description: An external processing service.
                locked:
                    type: array
                    items:
                        type: string
                    description: |-
                        The top-level fields of this policy that policies with a more specific target cannot override.
                         Limit: at most 16 entries.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
                rollout:
                    allOf:
                        - $ref: '#/components/schemas/Rollout'
                    description: |-
                        Rolls out a new version of the policy in stages.
                         Default: all proxies receive it at once.
                max_body_size:
                    type: string
                    description: |-
                        The maximum size of a request body, in bytes. A larger request is rejected with status 413. `0`
                         removes the limit of a more general policy.
                         Default: no limit.
                cache:
                    allOf:
                        - $ref: '#/components/schemas/Cache'
                    description: Caching of responses in each proxy.
                error_pages:
                    type: array
                    items:
                        $ref: '#/components/schemas/ErrorPage'
                    description: |-
                        Replacements for error responses. The first entry that applies to a response is used.
                         Limit: at most 32 entries.
                forward_body:
                    type: integer
                    description: |-
                        How request bodies are forwarded.
                         Default: `stream`.
                    format: enum
                buffer_responses:
                    type: boolean
                    description: |-
                        Reads responses ahead of a slow client, into memory and temporary files, so that the instance can finish.
                         The client receives each part as soon as it can. gRPC calls, upgraded connections, server-sent events
                         and responses with `X-Accel-Buffering: no` are only streamed. Requires the built-in proxy.
                         Default: `false`.
            description: |-
                A transform policy modifies requests and responses. At least one setting must be present. A
                 request passes through `request.body`, `lua`, `ext_proc` and `request.headers`, in that order.
                 Its response passes through `response.headers`, `ext_proc`, `lua`, `response.body`, `cors` and
                 `compress`. An empty object, such as `compress: {}`, removes the setting inherited from a more
                 general policy. Proxyless gRPC clients ignore transforms.
        TrustBundle:
            type: object
            properties:
                trust_domain:
                    type: string
                region:
                    type: string
                local:
                    type: boolean
                    description: True for a trust domain of the responding region.
                roots:
                    type: string
                    description: The root certificates in PEM format.
            description: TrustBundle holds the roots of one trust domain.
        TrustDomain:
            type: object
            properties:
                name:
                    type: string
                roots:
                    type: array
                    items:
                        type: string
                        format: bytes
                    description: The root certificates in DER format.
            description: TrustDomain holds the roots that can sign the identities of one SPIFFE trust domain.
        TxnKeysRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                txn:
                    $ref: '#/components/schemas/KeyTxn'
                options:
                    $ref: '#/components/schemas/WriteOptions'
        TxnKeysResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                succeeded:
                    type: boolean
                    description: True if all comparisons were true and the `then` operations ran.
                results:
                    type: array
                    items:
                        $ref: '#/components/schemas/KeyResult'
        TxnOp:
            type: object
            properties:
                put:
                    $ref: '#/components/schemas/TxnOp_Put'
                get:
                    $ref: '#/components/schemas/TxnOp_Get'
                delete:
                    $ref: '#/components/schemas/TxnOp_Delete'
            description: TxnOp is an operation in a transaction.
        TxnOp_Delete:
            type: object
            properties:
                name:
                    type: string
        TxnOp_Get:
            type: object
            properties:
                name:
                    type: string
        TxnOp_Put:
            type: object
            properties:
                name:
                    type: string
                value:
                    type: string
                    format: bytes
                format:
                    type: integer
                    format: enum
        TxnRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                compare:
                    type: array
                    items:
                        $ref: '#/components/schemas/Compare'
                then:
                    type: array
                    items:
                        $ref: '#/components/schemas/TxnOp'
                    description: The operations to run if all comparisons are true.
                else:
                    type: array
                    items:
                        $ref: '#/components/schemas/TxnOp'
                    description: The operations to run otherwise.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        TxnResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                succeeded:
                    type: boolean
                    description: True if all comparisons were true and the `then` operations ran.
                results:
                    type: array
                    items:
                        $ref: '#/components/schemas/TxnResult'
                warnings:
                    type: array
                    items:
                        type: string
                    description: Human-readable warnings, as in PutConfigResponse.
        TxnResult:
            type: object
            properties:
                config:
                    allOf:
                        - $ref: '#/components/schemas/Config'
                    description: The entry, for a put or get. Absent if a get finds no entry.
                deleted:
                    type: string
                    description: The number of entries removed by a delete.
            description: TxnResult is the result of one operation.
        UDPProbe:
            type: object
            properties:
                send:
                    type: string
                    description: |-
                        The payload as a string.
                         Default: an empty datagram.
                         Limit: at most 1,024 bytes.
                send_hex:
                    type: string
                    description: |-
                        The payload in hexadecimal. Cannot be combined with `send`.
                         Limit: at most 2,048 characters.
                expect:
                    type: string
                    description: |-
                        The prefix that the reply must have.
                         Default: any reply.
                         Limit: at most 1,024 bytes.
                one_way:
                    type: boolean
                    description: |-
                        For servers that never reply. The check passes unless an error is reported, such as a closed
                         port. Cannot be combined with `expect`.
                         Default: `false`.
            description: The datagram that a UDP check sends, and the reply that it expects.
        UndeleteSecretVersionsRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                versions:
                    type: array
                    items:
                        type: string
                    description: |-
                        The versions. If one of them is destroyed or not retained, nothing changes.
                         Default: the current version, and the versions that were deleted together with it.
                ignore_missing:
                    type: boolean
                    description: Skips the versions that are destroyed or not retained.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        UndeleteSecretVersionsResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                secret:
                    $ref: '#/components/schemas/Secret'
        UnfenceRequest:
            type: object
            properties:
                group:
                    type: boolean
                    description: Lifts the fence of the restored group that this region hosts, instead of its own.
        UnfenceResponse:
            type: object
            properties:
                incarnation:
                    type: string
                recovery:
                    allOf:
                        - $ref: '#/components/schemas/Recovery'
                    description: The state of the healing that the call ended. Absent if the fence was that of a clone.
        UpdateApplySetRequest:
            type: object
            properties:
                set:
                    $ref: '#/components/schemas/ApplySet'
                run:
                    type: string
                    description: The run that StartApplySet returned.
                action:
                    type: integer
                    format: enum
                members:
                    type: array
                    items:
                        $ref: '#/components/schemas/ApplySetMember'
                    description: |-
                        The resources to change.
                         Limit: 1 to 250 entries.
        UpdateApplySetResponse:
            type: object
            properties:
                warnings:
                    type: array
                    items:
                        type: string
                    description: A warning for each resource that was taken from another set.
        VerifyAuditLogResponse:
            type: object
            properties:
                logs:
                    type: array
                    items:
                        $ref: '#/components/schemas/AuditLogReport'
                warnings:
                    type: array
                    items:
                        $ref: '#/components/schemas/AuditWarning'
                unreachable:
                    type: array
                    items:
                        type: string
                    description: The nodes that did not respond, so that their logs are not verified.
        VerifyRequest:
            type: object
            properties:
                timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long to wait for a channel to catch up with its source.
        VerifyResponse:
            type: object
            properties:
                results:
                    type: array
                    items:
                        $ref: '#/components/schemas/VerifyResult'
                equal:
                    type: boolean
        VerifyResult:
            type: object
            properties:
                region:
                    type: string
                channel:
                    type: integer
                    format: uint32
                class:
                    type: string
                equal:
                    type: boolean
                sequence:
                    type: string
                records:
                    type: string
                digest:
                    type: string
                problem:
                    type: string
        Waf:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                target:
                    allOf:
                        - $ref: '#/components/schemas/Target'
                    description: |-
                        The traffic that the policy applies to: a tenant, namespace, gateway, service or route.
                         Required.
                mode:
                    type: integer
                    description: |-
                        Whether attacks are blocked or only recorded.
                         Default: `block`.
                    format: enum
                paranoia:
                    type: integer
                    description: |-
                        The paranoia level of the Core Rule Set. Higher levels detect more attacks and cause more false
                         positives.
                         Default: `1`.
                         Limit: 1 to 4.
                    format: uint32
                threshold:
                    type: integer
                    description: |-
                        The anomaly score at which a request is blocked. A matching rule adds 5 points for the severity
                         critical, 4 for error, 3 for warning and 2 for notice.
                         Default: `5`.
                         Limit: 1 to 1,000.
                    format: uint32
                rules:
                    type: array
                    items:
                        $ref: '#/components/schemas/WafRule'
                    description: |-
                        Custom rules. The rules of more general policies also apply.
                         Limit: at most 64 entries.
                exceptions:
                    type: array
                    items:
                        $ref: '#/components/schemas/WafException'
                    description: |-
                        Rule exclusions for false positives. The exceptions of more general policies also apply.
                         Limit: at most 64 entries.
                rule_sets:
                    type: array
                    items:
                        type: string
                    description: |-
                        The names of SecRule files that were loaded by the built-in proxy, or for Envoy with
                         `supercluster waf --rules NAME=FILE`.
                         Limit: at most 16 entries of up to 63 characters.
                service:
                    type: string
                    description: |-
                        The service under which `supercluster waf` is registered in the tenant: `NAME` for the
                         `default` namespace, or `NAME.NAMESPACE`. Only Envoy calls it.
                         Default: `waf`.
                         Limit: at most 127 characters.
                timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long the proxy waits for the inspection of a request.
                         Default: `1s`.
                         Limit: 10ms to 1m.
                on_error:
                    type: integer
                    description: |-
                        The action when the firewall fails or times out. `deny` responds with status 503.
                         Default: `deny`.
                    format: enum
                locked:
                    type: array
                    items:
                        type: string
                    description: |-
                        The top-level fields of this policy that policies with a more specific target cannot override.
                         Limit: at most 16 entries.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
                max_body:
                    type: integer
                    description: |-
                        The maximum size of a request body, in bytes. Larger requests are rejected with status 413.
                         Default: `65536`.
                         Limit: at most 1 MiB.
                    format: uint32
                methods:
                    type: array
                    items:
                        type: string
                    description: |-
                        The allowed HTTP methods.
                         Default: `[GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS]`.
                         Limit: at most 32 entries of up to 32 characters.
                rollout:
                    allOf:
                        - $ref: '#/components/schemas/Rollout'
                    description: |-
                        Rolls out a new version of the policy in stages.
                         Default: all proxies receive it at once.
            description: |-
                A WAF policy inspects requests with the OWASP Core Rule Set and custom rules before they reach a
                 service. The built-in proxy inspects requests itself. Envoy sends them to a separate process,
                 `supercluster waf`, along with the policy, so its encoded size is limited to 8 KiB.
        WafException:
            type: object
            properties:
                rule:
                    type: integer
                    description: |-
                        The ID of the rule to exclude, which can be a custom rule. `supercluster waf events` shows the
                         IDs of matching rules.
                    format: uint32
                tag:
                    type: string
                    description: |-
                        Excludes all rules with this tag, such as `attack-sqli`.
                         Limit: at most 63 characters.
                path:
                    type: string
                    description: |-
                        Restricts the exclusion to this path and the paths below it.
                         Default: all paths.
                         Limit: at most 1,024 characters.
                arg:
                    type: string
                    description: |-
                        Excludes only this argument from inspection. If omitted, the rules are skipped entirely.
                         Limit: at most 128 characters.
            description: |-
                A rule exclusion, optionally restricted to a path or an argument. Exactly one of `rule` and `tag`
                 must be set.
        WafRule:
            type: object
            properties:
                id:
                    type: integer
                    description: |-
                        The rule ID, unique within the policy.
                         Required.
                         Limit: 1 to 99,999.
                    format: uint32
                pattern:
                    type: string
                    description: |-
                        The RE2 regular expression to search for.
                         Required.
                         Limit: at most 1,024 characters and 1,000 compiled instructions.
                in:
                    type: string
                    description: |-
                        The part of the request to search: `args`, `path`, `headers`, `cookies` or `body`, or a single
                         value with `arg:NAME`, `header:NAME` or `cookie:NAME`.
                         Default: `args`.
                         Limit: at most 128 characters.
                severity:
                    type: integer
                    description: |-
                        The severity, which determines the anomaly score of a match.
                         Default: `critical`.
                    format: enum
                action:
                    type: integer
                    description: |-
                        The action when the rule matches.
                         Default: `block`.
                    format: enum
            description: A custom firewall rule.
        WarningReason:
            type: object
            properties:
                warning:
                    type: string
                    description: The text of the warning, as in `warnings`.
                reason:
                    type: string
                    description: One of the codes in docs/reference/errors.md.
                details:
                    type: object
                    additionalProperties:
                        type: string
                    description: The values that go with the code.
            description: WarningReason gives the reason code of a warning.
        WatchChangesResponse:
            type: object
            properties:
                changes:
                    type: array
                    items:
                        $ref: '#/components/schemas/RecordChange'
                    description: |-
                        The records that have changed since the previous message, each listed once. A read from the
                         same node after this message includes the changes.
                         Limit: at most 1,000.
                overflow:
                    type: boolean
                    description: True if `changes` is incomplete, so that the client must read everything again.
                rights_changed:
                    type: boolean
                    description: True if the caller's roles have changed. `overflow` is then set too.
                age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The time since this node last confirmed that it was up to date. It grows while the node has no
                         contact with a leader.
        WatchKeysResponse:
            type: object
            properties:
                revision:
                    type: string
                    description: Every event up to this revision has been sent. It is 0 in the first message of a watch that starts in the past.
                events:
                    type: array
                    items:
                        $ref: '#/components/schemas/KeyEvent'
            description: WatchKeysResponse has events, or none to confirm the watch and to report its progress.
        WatchLockResponse:
            type: object
            properties:
                revision:
                    type: string
                    description: The revision that the state belongs to.
                lock:
                    $ref: '#/components/schemas/Lock'
        WatchResourcesResponse:
            type: object
            properties:
                events:
                    type: array
                    items:
                        $ref: '#/components/schemas/Event'
                    description: The events. All events of one revision are sent in the same message.
                revision:
                    type: string
                    description: All events up to this revision have been sent. Resume from the next revision.
                progress:
                    type: boolean
                    description: |-
                        True for a progress notification, which has no events and reports only the position of the
                         watch in this and other regions.
                time:
                    type: string
                    format: date-time
                incarnation:
                    type: string
                    description: |-
                        The incarnation of the region that `revision` belongs to. Pass it as `from_incarnation` to
                         resume.
                sources:
                    type: array
                    items:
                        $ref: '#/components/schemas/SourcePosition'
            description: WatchResourcesResponse corresponds to WatchResponse.
        WatchResponse:
            type: object
            properties:
                events:
                    type: array
                    items:
                        $ref: '#/components/schemas/Event'
                    description: The events. All events of one revision are sent in the same message.
                revision:
                    type: string
                    description: All events up to this revision have been sent. Resume from the next revision.
                progress:
                    type: boolean
                    description: |-
                        True for a progress notification, which has no events and reports only the position of the
                         watch in this and other regions.
                time:
                    type: string
                    format: date-time
                incarnation:
                    type: string
                    description: |-
                        The incarnation of the region that `revision` belongs to. Pass it as `from_incarnation` to
                         resume. 0 if the region does not federate.
                sources:
                    type: array
                    items:
                        $ref: '#/components/schemas/SourcePosition'
                    description: |-
                        In a progress notification, the position of the watch in each other region whose records it
                         reports, sorted by name. Empty if there are no such regions, or if the watch has not caught up
                         with this node yet.
        Webhook:
            type: object
            properties:
                tenant:
                    type: string
                    description: |-
                        The tenant that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                namespace:
                    type: string
                    description: |-
                        The namespace that the resource belongs to.
                         Default: `default`.
                         Limit: a DNS label of at most 63 characters.
                name:
                    type: string
                    description: |-
                        The name of the resource, unique for its kind within the namespace.
                         Required.
                         Limit: a DNS label of at most 63 characters.
                url:
                    type: string
                    description: |-
                        The `http` or `https` URL that receives a POST request for each event. It must not contain a
                         user name, a password or a fragment. Everyone who can read the webhook can see it.
                         Required.
                         Limit: at most 2,048 bytes.
                kinds:
                    type: array
                    items:
                        type: string
                    description: |-
                        The kinds whose changes are sent, such as `config`, `route` or `instance`. `health` selects the
                         status changes of health checks. The writer needs the `watch` permission for each kind.
                         Required.
                prefix:
                    type: string
                    description: |-
                        Sends only the changes to names with this prefix. Instances are named `SERVICE/ID`, and health
                         checks `SERVICE/ID/CHECK`.
                         Default: all names.
                         Limit: at most 512 bytes.
                secret:
                    type: string
                    description: |-
                        The key that signs requests: `whsec_` followed by random bytes in base64. It is required when
                         the webhook is created and when `url` changes; if another update omits it, the stored secrets
                         are kept. The API never returns it.
                         Limit: 24 to 64 bytes before encoding.
                previous_secret:
                    type: string
                    description: |-
                        A second key, which adds a second signature to each request while receivers switch to `secret`.
                         An update that sets only `secret` removes it. The API never returns it.
                         Limit: 24 to 64 bytes before encoding.
                timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The time that the receiver has to respond to a request.
                         Default: `10s`.
                         Limit: 100ms to 30s.
                batch:
                    type: integer
                    description: |-
                        The maximum number of events in a request. If it is greater than 1, every request contains a
                         JSON array in the CloudEvents batch format. Events are never delayed to fill a batch.
                         Default: one event per request.
                         Limit: at most 1,000.
                    format: uint32
                ca:
                    type: string
                    description: |-
                        The CA certificates that verify an `https` receiver, in PEM format.
                         Default: the system's trusted CAs.
                         Limit: at most 64 KiB.
                local_only:
                    type: boolean
                    description: |-
                        Omits the changes that were imported from other regions.
                         Default: `false`.
                paused:
                    type: boolean
                    description: |-
                        Suspends delivery. When the webhook is resumed, it continues where it stopped.
                         Default: `false`.
                sealed:
                    allOf:
                        - $ref: '#/components/schemas/SealedKey'
                    description: |-
                        The encrypted secrets as the region stores them. They are removed from every response.
                         Output only.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: |-
                        The revisions of the resource.
                         Output only.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        The region in which the resource was written, and the age of the local copy.
                         Output only.
            description: |-
                A webhook sends the changes in its namespace to an HTTP endpoint as signed CloudEvents, in order
                 and at least once. Its secret is encrypted at rest, which requires `secrets.key` on every server.
                 Webhooks are never replicated to other regions.
        WebhookGap:
            type: object
            properties:
                reason:
                    type: string
                    description: |-
                        `compacted` if the changes were removed from the history before they were delivered, or
                         `restored` if the region was restored from a backup.
                first_revision:
                    type: string
                    description: The first revision that is affected.
                last_revision:
                    type: string
                    description: The last revision that is affected. It is 0 after a restore, because it is unknown.
                reported:
                    type: string
                    description: The time at which the receiver accepted the gap event. It is absent until then.
                    format: date-time
            description: WebhookGap describes changes that a webhook cannot deliver.
        WebhookRotation:
            type: object
            properties:
                url:
                    type: string
                    description: |-
                        The URL of the endpoint.
                         Required.
                         Limit: at most 2,048 bytes.
                signing_secret:
                    type: string
                    description: |-
                        The key that signs the requests, as `NAME#FIELD` of a secret in the same namespace.
                         Required.
                ca:
                    type: string
                    description: |-
                        The CA certificates that verify the endpoint, in PEM format.
                         Default: the system's CA certificates.
                         Limit: at most 64 KiB.
                timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        The time that the endpoint has to respond.
                         Default: `10s`.
                         Limit: 100ms to 30s.
                password:
                    allOf:
                        - $ref: '#/components/schemas/PasswordRotation'
                    description: The password that is proposed to the endpoint.
            description: WebhookRotation calls an HTTP endpoint that installs and retires credentials.
        WebhookStatus:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                url:
                    type: string
                kinds:
                    type: array
                    items:
                        type: string
                prefix:
                    type: string
                state:
                    type: string
                    description: |-
                        One of `starting`, `ok`, `failing`, `paused` and `disabled`. A webhook is disabled from the time
                         its receiver responds with 410 until it is written again.
                revision:
                    type: string
                    description: Every selected change up to this revision has been delivered, or reported as a gap.
                lag:
                    type: string
                    description: The number of later revisions in the region, whether or not the webhook selects their changes.
                delivered:
                    type: string
                    description: The number of changes that the receiver has accepted since the webhook was created.
                last_success:
                    type: string
                    description: The time at which the receiver last accepted an event.
                    format: date-time
                failures:
                    type: integer
                    description: The number of consecutive failed requests from the current leader.
                    format: uint32
                failing_since:
                    type: string
                    description: The time of the first of these failures.
                    format: date-time
                next_attempt:
                    type: string
                    description: The time of the next retry.
                    format: date-time
                last_error:
                    type: string
                    description: The latest error on the current leader. It remains after the receiver has recovered.
                last_error_time:
                    type: string
                    format: date-time
                gaps:
                    type: string
                    description: The number of gaps that have been reported to the receiver.
                last_gap:
                    allOf:
                        - $ref: '#/components/schemas/WebhookGap'
                    description: The latest gap, which may not have been reported yet.
            description: WebhookStatus describes how far a webhook has come, and why it does not advance.
        WhoAmIResponse:
            type: object
            properties:
                name:
                    type: string
                    description: The name of the caller in logs and history.
                method:
                    type: string
                    description: |-
                        How the caller was authenticated: `token`, `oidc`, `kubernetes`, `certificate`, `loopback` or
                         `dev`.
                tenant:
                    type: string
                    description: The tenant that the credential is bound to. Empty if it is not bound to one.
                groups:
                    type: array
                    items:
                        type: string
                    description: The single sign-on groups of the caller.
                roles:
                    type: array
                    items:
                        $ref: '#/components/schemas/RoleGrant'
                accessor:
                    type: string
                    description: The public part of the token. Empty for other credentials.
                expires:
                    type: string
                    description: Not set if the credential is not a token, or does not expire.
                    format: date-time
                region:
                    type: string
                configured_region:
                    type: string
                    description: |-
                        The region name in this server's configuration, with which it labels the region's records. It
                         differs from `region` after a rename, until the configuration is changed.
        WorkingSet:
            type: object
            properties:
                mode:
                    type: string
                    description: Either `all` or `on-demand`.
                uses:
                    type: array
                    items:
                        type: string
                    description: The services that the sidecar declares, as SERVICE.NAMESPACE.
                hosts:
                    type: integer
                    description: The number of virtual hosts that the sidecar receives.
                    format: uint32
                available_hosts:
                    type: integer
                    description: The number of virtual hosts that the sidecar can reach.
                    format: uint32
                clusters:
                    type: integer
                    description: The number of clusters that the sidecar receives for them.
                    format: uint32
            description: WorkingSet is the part of its namespace that a sidecar receives.
        WriteHeader:
            type: object
            properties:
                revision:
                    type: string
                    description: The revision of the write. Reads at this revision or later reflect it.
                duplicate:
                    type: boolean
                    description: True if the request ID was already applied, so that the write was not repeated.
                region:
                    type: string
                    description: |-
                        The region that applied the write, which is the home of the record. `revision` refers to this
                         region.
                session_token:
                    type: string
                    description: |-
                        A token for `revision` in `region`. A read that specifies the token reflects the write, in any
                         region.
                forwarded:
                    type: boolean
                    description: True if the region that received the request forwarded it to `region`.
                incarnation:
                    type: string
                    description: The incarnation of `region` that `revision` belongs to. 0 if the region does not federate.
                warning:
                    type: string
                    description: |-
                        Set if the write is meant to reach other regions, but `region` is cut off from all of them. The
                         write is committed, but can be lost with that region or set aside by a takeover.
            description: WriteHeader describes the result of a write.
        WriteOptions:
            type: object
            properties:
                request_id:
                    type: string
                    description: |-
                        An idempotency key. Repeating a write with an ID that was already applied returns the original
                         result. A different request with that ID fails with `conflict`.
                         Limit: at most 64 bytes.
                seen_revision:
                    type: string
                    description: The highest revision that the client had seen when it first sent this request ID.
                message:
                    type: string
                    description: |-
                        The reason for the change, recorded for auditing.
                         Limit: at most 1,024 bytes.
            description: WriteOptions holds the options that are common to all writes.
        ZoneCapacity:
            type: object
            properties:
                zone:
                    type: string
                instances:
                    type: integer
                    format: uint32
                serving:
                    type: integer
                    description: 'The number of instances that can receive traffic: passing or warning, and not draining.'
                    format: uint32
                weight:
                    type: string
                    description: The total weight of the serving instances.
tags:
    - name: AdoptionService
      description: AdoptionService moves a placement to a new home together with its records.
    - name: ApplySetService
      description: |-
        ApplySetService records which set each resource belongs to. It never writes or deletes the resources
         themselves. Sets stay in the responding region. Every call can be repeated.
    - name: AuditService
      description: AuditService reads the audit logs of the nodes of a region.
    - name: BackupService
      description: |-
        BackupService reports the status of backup schedules. Use ResourceService with the kind
         `backup-schedule` to write them.
    - name: BrowseService
      description: |-
        BrowseService serves clients that show many kinds at once, such as the web UI. Its responses
         contain only names, and only those that the caller may see.
    - name: ClusterService
      description: ClusterService reports the status of the region and performs maintenance.
    - name: ConfigService
      description: |-
        ConfigService manages config entries. In every request, an empty tenant or namespace means
         `default`.
    - name: DiscoveryProviderService
      description: |-
        DiscoveryProviderService reports on discovery providers. Use ResourceService with the kind `discovery`
         to write them.
    - name: DoctorService
      description: DoctorService finds problems in a region and suggests remedies.
    - name: DocumentService
      description: |-
        DocumentService lets a client edit resources of any kind as text. Its responses depend only on
         the request and on the server's version: it reads no records, files or environment variables.
    - name: DrainService
      description: DrainService moves traffic away from a region or a zone, whose instances stay registered.
    - name: FederationService
      description: FederationService inspects and configures replication between this region and its peers.
    - name: FirewallService
      description: FirewallService collects and lists firewall events.
    - name: FlagService
      description: |-
        FlagService evaluates feature flags from the memory of a node. Use ResourceService to write them.
         In every request, an empty tenant or namespace means `default`.
    - name: GraphService
      description: GraphService reports the calls that the sidecars of this region have received.
    - name: IntentionService
      description: IntentionService evaluates intentions. ResourceService reads and writes them.
    - name: KVService
      description: |-
        KVService reads and writes the keys of a namespace. Keys stay in their region, and have no history beyond
         the compacted revision. In JSON and in query strings, keys and values are base64.
    - name: KeyRingService
      description: KeyRingService shows and rotates the keys that encrypt secrets. It never returns a key.
    - name: LeaseService
      description: |-
        LeaseService manages the leases of a namespace. A lease ends when it is not kept alive for its TTL, and
         never earlier. Its keys are then deleted in one revision.
    - name: LockService
      description: |-
        LockService grants locks to leases in the order of their requests. A semaphore is a lock with a limit
         above 1. An election is a lock whose holder publishes a value. Each contender is the key
         `NAME/LEASE`, with the lease ID in hex, as in etcd.
    - name: LoginService
      description: |-
        LoginService manages the issuers that a region trusts, and exchanges their JWTs for API tokens.
         Issuers do not belong to a tenant and are never replicated to other regions.
    - name: MemberService
      description: |-
        MemberService changes the membership of the region. A call returns once the change is recorded;
         the leader then carries it out, and ClusterService.ListMembers reports the progress. Every call
         is safe to repeat.
    - name: MeshCAService
      description: MeshCAService shows and rotates the workload CA of the region. It never returns a key.
    - name: MoveService
      description: |-
        MoveService changes homes in all regions at once. Each call works for a few seconds at most. Repeat it
         until `progress.done` is set.
    - name: OverrideService
      description: |-
        OverrideService manages the overrides of the responding region. Its calls are never forwarded, so
         they work while the home of a record is unreachable. An empty tenant or namespace means `default`.
    - name: ProxyService
      description: ProxyService reports on xDS clients and provides their bootstrap settings.
    - name: QuotaService
      description: QuotaService limits how much of a region each tenant can use.
    - name: RBACService
      description: |-
        RBACService manages API tokens and explains authorization decisions. Roles and bindings are
         resources of ResourceService.

         In every request, an empty tenant means `default`, and `*` means the whole region.
    - name: ReadinessService
      description: ReadinessService reports what depends on a single region.
    - name: RegistryService
      description: |-
        RegistryService manages services, their instances and routes. In every request, an empty tenant
         or namespace means `default`.
    - name: ResourceService
      description: |-
        ResourceService writes, reads, lists, deletes and rolls back resources of any kind. `kind` is one
         of `service`, `route`, `config`, `schema`, `gateway`, `certificate`, `fault`, `resilience`,
         `transform`, `telemetry`, `waf`, `limit`, `access`, `consumer`, `webhook`, `flag`, `secret`,
         `intention`, `mesh`, `frontend`, `failover`, `discovery`, `tenant`, `namespace`, `placement`,
         `backup-schedule`, `role` and `binding`.

         In every request, an empty tenant or namespace means `default`. Tenants and backup schedules
         belong to neither. Namespaces, roles and bindings belong only to a tenant, which is `*` for
         region-wide roles and bindings. The name of a placement is its prefix, or `/` for a whole
         namespace. The revisions of tenants, namespaces, placements, backup schedules, roles and bindings
         refer to shard 0 (system).
    - name: RetentionService
      description: |-
        RetentionService manages retained records: imported policies, and the records that they depend
         on, which stay in force although this region no longer receives them from their home.
    - name: RolloutService
      description: |-
        RolloutService lists and controls rollouts. A rollout starts when a policy with `rollout` is
         written, and runs in the policy's home region.
    - name: SecretService
      description: |-
        SecretService writes and reveals the values of secrets. To read, list, watch or remove the
         metadata of secrets, use ResourceService with the kind `secret`.
    - name: SubscriptionService
      description: SubscriptionService keeps a client's copy of config entries, flags and endpoints current.
    - name: TenantService
      description: TenantService manages tenants and their namespaces.
    - name: TimelineService
      description: TimelineService reads the past of a service, which each node records in its data directory.
    - name: TrafficHistoryService
      description: TrafficHistoryService returns the traffic metrics of the last minutes. Nodes keep them in memory.
    - name: WatchService
      description: WatchService streams changes in revision order.
    - name: WebhookService
      description: |-
        WebhookService reports on webhooks and tests them. Use ResourceService with the kind `webhook` to
         write them.
    - name: WorkloadService
      description: WorkloadService provides certificates to workloads that do not receive them over xDS.
