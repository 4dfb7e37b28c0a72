# Generated with protoc-gen-openapi
# https://github.com/google/gnostic/tree/master/cmd/protoc-gen-openapi

openapi: 3.0.3
info:
    title: SuperCluster
    version: v1
paths:
    /api/v1/backup-status:
        get:
            tags:
                - BackupService
            description: ListScheduleStatus asks the leader how far each schedule is.
            operationId: BackupService_ListScheduleStatus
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
            description: 'MakeBootstrap answers what a client''s bootstrap must name: every node of the region.'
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
    /api/v1/compact:
        post:
            tags:
                - ClusterService
            description: Compact makes history before a revision unavailable to reads and watches.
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
                  description: Leave the values out.
                  schema:
                    type: boolean
                - name: count_only
                  in: query
                  description: Answer only how many there are.
                  schema:
                    type: boolean
                - name: revision
                  in: query
                  description: Read as of this revision; 0 is the newest.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
                  schema:
                    type: string
                - name: page_size
                  in: query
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
            description: ListConfigHistory lists the versions that are kept, newest first.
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
                  description: Leave the values out.
                  schema:
                    type: boolean
                - name: limit
                  in: query
                  description: At most this many; 0 is all that are kept (32).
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
                  description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: With a page size the answer is one page, which also ends at 3 MiB. Without one, an answer of more than 3 MiB is rejected.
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
            description: RollbackConfig writes the content of an older revision as a new one.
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
                  description: Read as of this revision; 0 is the newest.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
                  schema:
                    type: string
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
                  schema:
                    type: string
                - name: options.request_id
                  in: query
                  description: 'Makes retries safe: a write with an id that was applied before answers as it did then. At most 64 bytes.'
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision the client had seen when it first sent this request id.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: Why, for people and the audit; at most 1,024 bytes.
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
    /api/v1/explain-route:
        post:
            tags:
                - RegistryService
            description: ExplainRoute answers what proxies do with one request, by which route and policies.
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
                Explain answers the same as Lookup, with what led to it: the order of the regions, tiers and shares, and for each
                 endpoint, used or not, the records that it is made of, where they were written, and how old this copy of them is.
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
                  description: The named port; empty is the default port.
                  schema:
                    type: string
                - name: tag
                  in: query
                  schema:
                    type: string
                - name: zone
                  in: query
                  description: The zone of the client; it orders localities.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
                  schema:
                    type: string
                - name: region
                  in: query
                  description: 'Only the endpoints of this region: its name, one of its aliases or its id. Empty is the plan.'
                  schema:
                    type: string
                - name: all_regions
                  in: query
                  description: The endpoints of all regions, nearest first. Not together with `region`.
                  schema:
                    type: boolean
                - name: instance
                  in: query
                  description: Of the endpoints only those of this instance; empty is all. Tiers and regions are those of the whole plan.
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
            description: 'GetFederation tells how this region stands: its incarnation, its fence, its peers, and what is wrong.'
            operationId: FederationService_GetFederation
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
                Adopt changes a placement and keeps its records. In the new home the copies become its own records; any other region follows that adoption.
                 It answers when all records have passed. After a time-out the work goes on, and the same call waits again.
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
    /api/v1/federation/channels:
        get:
            tags:
                - FederationService
            description: ListChannels lists the channels of this region and those that are imported, with position, lag and age.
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
            description: PutChannel makes a channel of this region, or changes its name, selector or audience.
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
                SetRegionCost says what it costs this region to reach another, instead of the round trip as measured; without a cost,
                 the round trip counts again.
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
    /api/v1/federation/imports:
        post:
            tags:
                - FederationService
            description: PutImport says what of a peer's records is shown here.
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
            description: 'CreateInvitation makes an invitation for one region: used once, within its time.'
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
            description: AcceptInvitation joins this region with the one that made the invitation.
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
    /api/v1/federation/name:
        post:
            tags:
                - FederationService
            description: RenameRegion gives this region another name; the old one stays an alias.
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
            description: RemovePeer ends the exchange with a region; what was imported from it is no longer shown.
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
                PutPlacement gives the placed records of a namespace with a prefix to a home. The empty prefix declares the namespace
                 federated.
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
    /api/v1/federation/quarantine:
        get:
            tags:
                - FederationService
            description: ListQuarantine lists imported records that are kept and not shown, and why.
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
    /api/v1/federation/superseded:
        get:
            tags:
                - AdoptionService
            description: ListSuperseded lists what former homes set aside when they returned. Versions that this region had imported are left out.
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
                  description: Only names with this prefix.
                  schema:
                    type: string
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
            description: DiscardSuperseded deletes what this region has set aside.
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
                  description: Only names with this prefix.
                  schema:
                    type: string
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
    /api/v1/federation/tenant-links:
        post:
            tags:
                - FederationService
            description: LinkTenant shows the records of a tenant of another region under a tenant of this one.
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
            description: Unfence ends the fence of a region that found another living copy of itself.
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
            description: Verify asks every source for the digest of its channels, and compares them with what is here at the same position.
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
    /api/v1/heartbeat:
        post:
            tags:
                - RegistryService
            description: 'Heartbeat tells that the TTL checks of instances are alive. It is no Raft entry: only transitions are written.'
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
                RegisterInstance writes an instance and its checks in one transaction. Registering again replaces them.
                 A check keeps its status as long as it asks the same: at another address or port of the instance, or with another type,
                 path, port or host, it begins anew and the instance gets no traffic before it passes.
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
    /api/v1/lookup/{service}:
        get:
            tags:
                - RegistryService
            description: Lookup answers what a client of this place would get for a service, and why.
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
                  description: The named port; empty is the default port.
                  schema:
                    type: string
                - name: tag
                  in: query
                  schema:
                    type: string
                - name: zone
                  in: query
                  description: The zone of the client; it orders localities.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
                  schema:
                    type: string
                - name: region
                  in: query
                  description: 'Only the endpoints of this region: its name, one of its aliases or its id. Empty is the plan.'
                  schema:
                    type: string
                - name: all_regions
                  in: query
                  description: The endpoints of all regions, nearest first. Not together with `region`.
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
                AddMember gives the token with which a node joins, in addition to the members or in place of a dead one. It revokes an earlier
                 token for that name.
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
            description: RemoveMember takes a node out of the region for good, and revokes the token for its name.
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
            description: PromoteMember makes a standby a voter.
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
    /api/v1/proxies:
        get:
            tags:
                - ProxyService
            operationId: ProxyService_ListProxies
            parameters:
                - name: page_size
                  in: query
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
    /api/v1/resource-apply:
        post:
            tags:
                - ResourceService
            description: |-
                ApplyResources writes documents in one transaction: all of them or none. They must have one
                 home, and one tenant if that home is another region. Tenants, namespaces, placements and backup
                 schedules are written with PutResource. Warnings come from CheckResources.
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
            description: 'ListResourceHistory lists the versions that are kept, newest first: the last 32, and deletions among them.'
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
                  description: At most this many; 0 is all that are kept.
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
                  description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: With a page size the answer is one page, which also ends at 3 MiB. Without one, an answer of more than 3 MiB is rejected.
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
                RollbackResource writes what a kept version says as a new one, also of a resource that was deleted since. It is judged
                 as any write of today.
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
            description: WatchResources streams the changes of one kind, as WatchService.Watch does.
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
                  description: Only names with this prefix.
                  schema:
                    type: string
                - name: from_revision
                  in: query
                  description: First revision wanted; 0 starts after the newest.
                  schema:
                    type: string
                - name: progress
                  in: query
                  description: Send a progress mark at least this often when idle, 1 s to 10 min; default 30 s.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: from_incarnation
                  in: query
                  description: 'The incarnation of the region in which the client saw what is before `from_revision`; 0: it does not know.'
                  schema:
                    type: string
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
            description: 'PutResource writes a resource whole: fields that are left out are cleared.'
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
                  description: Read as of this revision; 0 is the newest.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
                  schema:
                    type: string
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
                  schema:
                    type: string
                - name: options.request_id
                  in: query
                  description: 'Makes retries safe: a write with an id that was applied before answers as it did then. At most 64 bytes.'
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision the client had seen when it first sent this request id.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: Why, for people and the audit; at most 1,024 bytes.
                  schema:
                    type: string
                - name: force
                  in: query
                  description: As in PutResourceRequest.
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
                  description: Only names with this prefix.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: At most this many; 0 means 500, the limit is 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: '`next_page_token` of the answer before.'
                  schema:
                    type: string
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
            description: ListRollouts shows the last rollout of each policy of a namespace.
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
                  description: 'A kind of traffic policies; empty: all.'
                  schema:
                    type: string
                - name: name
                  in: query
                  description: 'Of one policy of that kind; empty: all.'
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
                  schema:
                    type: string
                - name: page_size
                  in: query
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
            description: ControlRollout stops, promotes, retries or discards a rollout. The caller must be allowed to write the policy.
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
                  description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
                  schema:
                    type: string
                - name: page_size
                  in: query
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
                  description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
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
                  schema:
                    type: string
                - name: options.request_id
                  in: query
                  description: 'Makes retries safe: a write with an id that was applied before answers as it did then. At most 64 bytes.'
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision the client had seen when it first sent this request id.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: Why, for people and the audit; at most 1,024 bytes.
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
    /api/v1/services:
        get:
            tags:
                - RegistryService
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
                  description: Only services that have an instance with this tag.
                  schema:
                    type: string
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
                  schema:
                    type: string
                - name: page_size
                  in: query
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
                  description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: With a page size the answer is one page, which also ends at 3 MiB. Without one, an answer of more than 3 MiB is rejected.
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
            description: DeleteService removes the definition; instances stay.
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
                  schema:
                    type: string
                - name: options.request_id
                  in: query
                  description: 'Makes retries safe: a write with an id that was applied before answers as it did then. At most 64 bytes.'
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision the client had seen when it first sent this request id.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: Why, for people and the audit; at most 1,024 bytes.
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
                  description: Only instances of this health; unspecified is all.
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
                  description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
                  schema:
                    type: string
                - name: page_size
                  in: query
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  schema:
                    type: string
                - name: region
                  in: query
                  description: 'Only instances of this region: its name, one of its aliases or its id. Empty is all regions.'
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
                DeregisterInstance removes an instance and its checks. With `drain` it is first marked as draining and
                 removed when the time is over.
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
                  description: How long the instance drains before it is removed, 0 to 1 h. The call returns once it is marked.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: options.request_id
                  in: query
                  description: 'Makes retries safe: a write with an id that was applied before answers as it did then. At most 64 bytes.'
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision the client had seen when it first sent this request id.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: Why, for people and the audit; at most 1,024 bytes.
                  schema:
                    type: string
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
    /api/v1/status:
        get:
            tags:
                - ClusterService
            operationId: ClusterService_GetStatus
            parameters:
                - name: state_hash
                  in: query
                  description: 'Fill in `state_hash` and `content_hash`: reads all of the state; for operators.'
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
    /api/v1/tenants:
        get:
            tags:
                - TenantService
            operationId: TenantService_ListTenants
            parameters:
                - name: read.consistency
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: read.max_age
                  in: query
                  description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
                  schema:
                    type: string
                - name: page_size
                  in: query
                  description: At most this many; 0 means 500, the limit is 5,000.
                  schema:
                    type: integer
                    format: uint32
                - name: page_token
                  in: query
                  description: '`next_page_token` of the answer before.'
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
            description: DeleteTenant is refused while the tenant has a namespace other than an empty `default`.
            operationId: TenantService_DeleteTenant
            parameters:
                - name: name
                  in: path
                  required: true
                  schema:
                    type: string
                - name: options.request_id
                  in: query
                  description: 'Makes retries safe: a write with an id that was applied before answers as it did then. At most 64 bytes.'
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision the client had seen when it first sent this request id.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: Why, for people and the audit; at most 1,024 bytes.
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
                  description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: read.forward
                  in: query
                  description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                  schema:
                    type: boolean
                - name: read.session
                  in: query
                  description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
                  schema:
                    type: string
                - name: page_size
                  in: query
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
            description: DeleteNamespace is refused while the namespace holds a record.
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
                  description: 'Makes retries safe: a write with an id that was applied before answers as it did then. At most 64 bytes.'
                  schema:
                    type: string
                - name: options.seen_revision
                  in: query
                  description: The highest revision the client had seen when it first sent this request id.
                  schema:
                    type: string
                - name: options.message
                  in: query
                  description: Why, for people and the audit; at most 1,024 bytes.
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
    /api/v1/traffic:
        get:
            tags:
                - ProxyService
            description: ListTraffic shows what the Envoys of the region handled in the last seconds, the busiest first.
            operationId: ProxyService_ListTraffic
            parameters:
                - name: by
                  in: query
                  schema:
                    type: integer
                    format: enum
                - name: tenant
                  in: query
                  description: 'Empty: all.'
                  schema:
                    type: string
                - name: namespace
                  in: query
                  schema:
                    type: string
                - name: limit
                  in: query
                  description: The busiest that are wanted; 0 is 1000.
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
    /api/v1/traffic/preview:
        post:
            tags:
                - ProxyService
            description: PreviewTraffic says for which connected clients something would change if some records were written. It writes nothing.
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
            description: ListTrafficStatus shows whether all clients of the region have what routes, gateways, policies and the like say.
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
                  description: 'route, gateway, certificate, service or a kind of traffic policies, such as resilience; empty: all.'
                  schema:
                    type: string
                - name: name
                  in: query
                  description: 'Of the one that is wanted; empty: all.'
                  schema:
                    type: string
                - name: page_size
                  in: query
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
            description: Txn compares, then runs one of two lists of operations, atomically.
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
            description: FinishUpgrade raises the feature level to the highest one that all members can do.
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
            description: ListFirewallEvents shows the requests that matched rules, the newest first.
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
                  description: Only those of a policy.
                  schema:
                    type: string
                - name: rule
                  in: query
                  description: Only those that match a rule.
                  schema:
                    type: integer
                    format: uint32
                - name: refused
                  in: query
                  description: Only refused requests.
                  schema:
                    type: boolean
                - name: limit
                  in: query
                  description: How many at most; 0 is 100.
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
            description: ReportFirewallEvents takes what `supercluster waf` found. The node that gets it keeps the last 10,000, for as long as it runs.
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
                Watch streams events: ordered, gap-free, without duplicates, resumable from a revision. Over HTTP each
                 line is one JSON message. A watcher that does not keep up is cancelled with its resume revision.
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
                  description: Only names with this prefix. Instances and checks are named `<service>/<id>[/<check>]`.
                  schema:
                    type: string
                - name: from_revision
                  in: query
                  description: First revision wanted; 0 starts after the newest.
                  schema:
                    type: string
                - name: progress
                  in: query
                  description: Send a progress mark at least this often when idle, 1 s to 10 min; default 30 s.
                  schema:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Represents a a duration between -315,576,000,000s and 315,576,000,000s (around 10000 years). Precision is in nanoseconds. 1 nanosecond is represented as 0.000000001s
                - name: previous
                  in: query
                  description: Also send the value before each change.
                  schema:
                    type: boolean
                - name: from_incarnation
                  in: query
                  description: |-
                    The incarnation of the region in which the client saw what is before `from_revision`: that of the last message, or of
                     the header of the answer that it goes on from. A region that was put back in time since answers `compacted`: what
                     it was at that revision may be lost, so list again. 0: the client does not know; nothing is judged.
                  schema:
                    type: string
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
components:
    schemas:
        AcceptInvitationRequest:
            type: object
            properties:
                invitation:
                    $ref: '#/components/schemas/Invitation'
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
                namespace:
                    type: string
                name:
                    type: string
                target:
                    $ref: '#/components/schemas/Target'
                jwt:
                    allOf:
                        - $ref: '#/components/schemas/Jwt'
                    description: Takes tokens of an issuer.
                allow:
                    type: array
                    items:
                        $ref: '#/components/schemas/AccessRule'
                    description: 'A request must match one of them; empty: every request may come in that has credentials.'
                api_key:
                    allOf:
                        - $ref: '#/components/schemas/ApiKey'
                    description: Takes the keys of the consumers of its namespace.
                basic:
                    allOf:
                        - $ref: '#/components/schemas/BasicAuth'
                    description: Takes the names and passwords of these consumers.
                login:
                    allOf:
                        - $ref: '#/components/schemas/Login'
                    description: Sends browsers to an OpenID Connect provider.
                external:
                    allOf:
                        - $ref: '#/components/schemas/ExternalAuthorization'
                    description: A service that must allow each request, too.
                literal_paths:
                    type: boolean
                    description: The service takes `//`, `;`, `%2F` and `%5C` in a path literally. Otherwise such paths are refused where the path decides about access.
                locked:
                    type: array
                    items:
                        type: string
                    description: 'Not taken: nothing overrides these policies.'
                meta:
                    $ref: '#/components/schemas/Meta'
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: Where it was written and how old this copy is. Answers only.
                rollout:
                    allOf:
                        - $ref: '#/components/schemas/Rollout'
                    description: 'Gives a new version to a share of the proxies first; absent: to all at once.'
            description: |-
                Access lets in requests with credentials, and of these those that a rule and the external service allow. One of the credentials that it names
                 (`jwt`, `api_key`, `basic`, `login`) is enough. Policies do not override each other: where several apply, each must let a request in.
        AccessLog:
            type: object
            properties:
                to:
                    type: string
                    description: '`/dev/stdout`, `/dev/stderr`, or a file below /var/log on the machine of each proxy. Empty: /dev/stdout, unless there is `otlp`.'
                otlp:
                    allOf:
                        - $ref: '#/components/schemas/Collector'
                    description: A service that takes logs as OTLP over gRPC, instead of `to` or beside it.
                format:
                    type: string
                    description: '`json` (the default), `combined` as NGINX and Apache have it, or a line with fields in braces: `{client} "{method} {path}" {status}`.'
                fields:
                    type: object
                    additionalProperties:
                        type: string
                    description: 'json and otlp: more fields, each a line as in `format`: `{plan: "{header:x-plan}"}`. An empty one takes a field away.'
                only:
                    allOf:
                        - $ref: '#/components/schemas/Logged'
                    description: Absent is all.
            description: AccessLog is a line for each request, or for each connection where a listener forwards connections.
        AccessRule:
            type: object
            properties:
                methods:
                    type: array
                    items:
                        type: string
                    description: Empty is all.
                paths:
                    type: array
                    items:
                        type: string
                    description: Paths and what is below them; empty is all.
                claims:
                    type: object
                    additionalProperties:
                        type: string
                    description: 'What the token must say: a claim is equal to the text, or is a list that has it. `a.b` is the claim b within a.'
                clients:
                    type: array
                    items:
                        type: string
                    description: 'Addresses of clients: IP addresses and networks such as 10.0.0.0/8; empty is all.'
                consumers:
                    type: array
                    items:
                        type: string
                    description: 'Names of consumers, one of them; empty: no consumer is needed.'
                plans:
                    type: array
                    items:
                        type: string
                    description: 'Plans of consumers, one of them; empty: no plan is needed.'
            description: AccessRule allows requests for which all of it holds.
        AddMemberRequest:
            type: object
            properties:
                name:
                    type: string
                    description: 'Of the new node: a DNS label.'
                standby:
                    type: boolean
                    description: It gets all data and no vote.
                replaces:
                    type: string
                    description: The dead voter whose place it takes; may be the same as name.
        AddMemberResponse:
            type: object
            properties:
                token:
                    type: string
                    description: A secret, shown once. Empty when the node has joined already and runs.
                expires:
                    type: string
                    format: date-time
                replaced_replica:
                    type: string
                    description: The replica id of the node that is replaced.
        AdoptRequest:
            type: object
            properties:
                placement:
                    $ref: '#/components/schemas/Placement'
                force:
                    type: boolean
                    description: Adopt although the present home is still heard.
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
                    description: The new home's records under the placement, in this region.
                warnings:
                    type: array
                    items:
                        type: string
        Answer:
            type: object
            properties:
                status:
                    type: integer
                    format: uint32
                body:
                    type: string
                    description: At most 4 KiB.
                content_type:
                    type: string
                    description: Default `text/plain`.
            description: Answer is what the proxy answers itself.
        AnswerCounts:
            type: object
            properties:
                succeeded:
                    type: string
                    description: Below 400.
                refused:
                    type: string
                    description: 400 to 499.
                failed:
                    type: string
                    description: 500 to 599.
            description: AnswerCounts counts the answers of proxies by their status.
        ApiKey:
            type: object
            properties:
                header:
                    type: string
                    description: Default `x-api-key`. In `authorization` the key follows `Bearer `.
            description: ApiKey says where requests have the key of a consumer.
        ApplyResourcesRequest:
            type: object
            properties:
                documents:
                    type: array
                    items:
                        $ref: '#/components/schemas/Document'
                    description: No two may name the same record. CheckResources says how many fit.
                options:
                    $ref: '#/components/schemas/WriteOptions'
                at_once:
                    type: boolean
                    description: Write policies at once although they have `rollout`.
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
                    description: The indexes of the documents that are new versions of policies with `rollout`.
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
                        True: one call of ApplyResources. False: one document for the call of its kind, because no
                         transaction can hold it or its home runs an earlier version.
                await:
                    type: boolean
                    description: |-
                        The step writes, in another region, policies that protect documents of later steps. Read with
                         its session token before the next step, so that this region has them.
            description: ApplyStep is one write.
        Backend:
            type: object
            properties:
                service:
                    type: string
                namespace:
                    type: string
                    description: The namespace of the service; empty is that of the route.
                port:
                    type: string
                    description: The named port; empty is the default port.
                weight:
                    type: integer
                    description: Its share is this part of the sum of all weights; absent is 1, 0 is none.
                    format: uint32
                region:
                    type: string
                    description: Only instances of this region; empty is the nearest region that has healthy ones.
            description: Backend is one of several services that share the requests of a route.
        BackendTLS:
            type: object
            properties:
                ca:
                    type: string
                    description: |-
                        Who must have signed the certificate: certificates in PEM, or `system` for the authorities that the client's machine trusts, which is
                         the default. Private keys are refused.
                name:
                    type: string
                    description: |-
                        The DNS name or IP address that the certificate must be for. Default of a service is its name as in `lookup`: `web`, in another
                         namespace than `default` `web.prod`.
                sni:
                    type: string
                    description: The server name that is sent (SNI); default `name`, unless that is an address.
                certificate:
                    type: string
                    description: 'The client certificate and its private key: PEM files on the machine of each proxy.'
                key:
                    type: string
                insecure_skip_verify:
                    type: boolean
                    description: Take any certificate, so that whoever gets between client and instance can read and change everything.
            description: BackendTLS says how clients of an instance verify its certificate, and what they show of their own.
        BackupSchedule:
            type: object
            properties:
                name:
                    type: string
                to:
                    type: string
                    description: The absolute path of a folder that every node reaches, or `s3://BUCKET/PREFIX`. The S3 endpoint and the credentials come from each node.
                every:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Time between full backups, 1 s to 31 days; default 24 h.
                changes_every:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: 'How often the changes since the last file are added, 1 s to 1 h; default 1 min. 0s: full backups only.'
                keep:
                    type: integer
                    description: How many full backups are kept, with the changes after them, 1 to 1,000; default 7.
                    format: uint32
                recipients:
                    type: array
                    items:
                        type: string
                    description: Public keys of age (`age1...`), at most 32. If there are any, files are encrypted, and the private key of each can read them.
                profile:
                    type: string
                    description: The section of the nodes' credentials file to use for a bucket; default `default`.
                paused:
                    type: boolean
                    description: Write and remove nothing.
                meta:
                    $ref: '#/components/schemas/Meta'
            description: BackupSchedule makes the leader back up the whole region. It belongs to no tenant and never leaves its region.
        BackupStatus:
            type: object
            properties:
                last:
                    type: string
                    description: 'When the last one began that a client took to its end; absent: there is none. Whether it is on a disk there, only the client knows.'
                    format: date-time
                size:
                    type: string
                took:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                failures:
                    type: string
                    description: Those that were begun and not taken, when the last of them began, and why it ended.
                failed:
                    type: string
                    format: date-time
                failure:
                    type: string
            description: BackupStatus tells of the backups that the node which answers made since it started.
        Balance:
            type: object
            properties:
                policy:
                    type: integer
                    format: enum
                hash:
                    $ref: '#/components/schemas/Hash'
                slow_start:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The share of a new instance grows for so long, 1 s to 1 h. For round robin and least request.
                zone_aware:
                    type: boolean
                    description: A proxy prefers the instances of its own zone, and shares requests with the others of the region as these fail.
            description: Balance says which instance gets a request.
        Bandwidth:
            type: object
            properties:
                upload:
                    type: integer
                    format: uint32
                download:
                    type: integer
                    format: uint32
                key:
                    type: array
                    items:
                        type: string
                    description: 'What has a bandwidth of its own: `tenant`, `route`.'
            description: Bandwidth slows bodies down, in each proxy. Values are bytes a second, from 1,024 on and rounded down to whole KiB; 0 is no limit.
        BasicAuth:
            type: object
            properties:
                realm:
                    type: string
                    description: What browsers keep passwords by; default the name of the policy.
            description: BasicAuth is HTTP basic authentication (RFC 7617).
        BodyChange:
            type: object
            properties:
                drop:
                    type: array
                    items:
                        type: string
                rename:
                    type: object
                    additionalProperties:
                        type: string
                    description: The new names of fields, which stay where they are.
                pick:
                    type: object
                    additionalProperties:
                        type: string
                    description: The body has these names only, each with the value of a field.
            description: |-
                BodyChange changes the fields of JSON bodies: drops some, renames some, then picks some. A field is the path to it from the top,
                 `account.name`; a dot or backslash within a name has a backslash before it. An array on the way stands for each of its elements.
        Bounds:
            type: object
            properties:
                connections:
                    type: integer
                    format: uint32
                pending:
                    type: integer
                    description: Requests that wait for a connection.
                    format: uint32
                requests:
                    type: integer
                    format: uint32
            description: Bounds are for each proxy. What is beyond them is answered 503 at once. Absent is 65,536.
        Breaker:
            type: object
            properties:
                failures:
                    type: integer
                    description: So many failures in a row open it. 0 is 5 without a `ratio`, and none with one.
                    format: uint32
                ratio:
                    type: integer
                    description: 'So many failures of a hundred requests of one second open it; 0: they are not counted.'
                    format: uint32
                min_requests:
                    type: integer
                    description: With fewer requests in the second, `ratio` says nothing. 0 is 20.
                    format: uint32
                recovery:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long it stays open, 1 s to 1 h. Absent is 10 s.
                probe:
                    type: integer
                    format: enum
                half_open:
                    type: integer
                    description: 'Refused: proxies cannot count calls of a breaker that is half open. `probe: gradual` is the nearest.'
                    format: uint32
            description: |-
                Breaker keeps requests from a service that fails. Each proxy counts for itself, for each instance. A failure is an answer 500 to 599 (of
                 gRPC the statuses of these), a broken connection or a time-out.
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
                CapacitySummary is what a region has of a service, in numbers: the value of a summary record. Channels of the class
                 summaries carry it to regions that get no instances.
        Certificate:
            type: object
            properties:
                use:
                    type: string
                    description: server (tls.cert), client-ca (tls.client-ca) or identity-ca.
                not_after:
                    type: string
                    format: date-time
                ends_soon:
                    type: boolean
                    description: Less than 30 days are left, and less than a third of its life.
                problem:
                    type: string
                    description: Why the files that replaced it are not in use; empty when none are waiting.
            description: Certificate tells when one ends.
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
                    description: control, config, services, endpoints, summaries.
                projection:
                    type: string
                    description: full or summary.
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
                    description: Regions, by name or id, that may have it; none is every peer.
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
            description: ChannelPosition is how far a channel of another region has come here.
        ChannelStatus:
            type: object
            properties:
                region:
                    type: string
                    description: The region that the channel is of.
                region_id:
                    type: string
                own:
                    type: boolean
                    description: This region's own channel.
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
                    description: First sequence that the log here still has.
                log_bytes:
                    type: string
                quarantined:
                    type: string
                resyncing:
                    type: boolean
                walking:
                    type: boolean
                    description: A backfill or remap is under way.
                via:
                    type: string
                    description: 'Of an imported channel: the region that it comes through, and how far it is behind.'
                head_sequence:
                    type: string
                age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                withdrawn:
                    type: boolean
                    description: 'Of an imported channel: its home keeps it from this region now. What came of it is no longer here.'
        Check:
            type: object
            properties:
                id:
                    type: string
                    description: 'The id, unique within the instance; empty in a registration: the type''s name.'
                type:
                    type: integer
                    format: enum
                path:
                    type: string
                    description: 'HTTP and HTTPS: the path, from `/`. gRPC: the service name asked for. Else empty.'
                port:
                    type: integer
                    description: The port probed; 0 is the instance's own.
                    format: uint32
                interval:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Time between probes, 100 ms to 1 h; default 2 s.
                timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Limit of one probe, at most the interval; default 1 s, or the interval if that is shorter.
                rise:
                    type: integer
                    description: Successes in a row that make it passing, 1 to 10; default 1.
                    format: uint32
                fall:
                    type: integer
                    description: Failures in a row that make it critical, 1 to 10; default 3.
                    format: uint32
                ttl:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: 'TTL checks: critical when no heartbeat came for this long, 1 s to 24 h; default 15 s.'
                host:
                    type: string
                    description: 'HTTP and HTTPS checks: the Host header; default the instance''s address.'
                tls:
                    allOf:
                        - $ref: '#/components/schemas/BackendTLS'
                    description: |-
                        HTTPS and TLS checks: how the certificate is verified if the definition of the service has no `tls`, which goes before this. Without both
                         the authorities that the server's machine trusts must have signed it. The default name is `host`, or else the instance's address. Checks
                         have no client certificate.
                udp:
                    allOf:
                        - $ref: '#/components/schemas/UDPProbe'
                    description: 'UDP checks: what is sent, and what must come back.'
            description: Check is the definition of one health check of an instance.
        CheckResourcesRequest:
            type: object
            properties:
                documents:
                    type: array
                    items:
                        $ref: '#/components/schemas/Document'
                    description: No two may name the same record.
                at_once:
                    type: boolean
                    description: As in ApplyResourcesRequest.
        CheckResourcesResponse:
            type: object
            properties:
                results:
                    type: array
                    items:
                        $ref: '#/components/schemas/DocumentCheck'
                    description: One result for each document, in the order of the request.
                steps:
                    type: array
                    items:
                        $ref: '#/components/schemas/ApplyStep'
                    description: 'The writes in the order in which they are safe: policies come before what they protect.'
        CheckStatus:
            type: object
            properties:
                check_id:
                    type: string
                health:
                    type: integer
                    format: enum
                output:
                    type: string
                    description: What the probe saw, for people; at most 512 bytes.
                since:
                    type: string
                    description: When the transition was seen, by the clock of the node that saw it. For display only.
                    format: date-time
                node:
                    type: string
                    description: The node that saw it.
            description: CheckStatus is the last transition of a check. It is written only when the health changes.
        ClientCertificates:
            type: object
            properties:
                ca:
                    type: string
                    description: The PEM text of the CAs that they must be of.
                optional:
                    type: boolean
                    description: A client without a certificate is let in, too; one with a wrong one is not.
            description: ClientCertificates says which certificates clients must have.
        Collector:
            type: object
            properties:
                service:
                    type: string
                port:
                    type: string
                    description: The named port; empty is the default port.
            description: Collector is a service that speaks OTLP over gRPC, in the namespace of the policy.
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
                    description: What a revision or the version is compared with. Rejected with the target `value`.
                value:
                    type: string
                    description: What the value is compared with. Rejected with the other targets.
                    format: bytes
            description: Compare is one condition of a transaction on a config entry.
        Compress:
            type: object
            properties:
                with:
                    type: array
                    items:
                        type: integer
                        format: enum
                    description: The first of these that the client accepts. A response of unknown length skips zstd, which would delay it.
                min_size:
                    type: integer
                    description: Bytes from which a response is compressed; absent is 1024. One whose length is not known beforehand always is.
                    format: uint32
                types:
                    type: array
                    items:
                        type: string
                    description: Content types, such as `text/html`, `text/*`, `application/*+json` or `*/*`; absent are texts, JSON, XML, JavaScript and SVG.
            description: Compress compresses responses for clients that accept it.
        Config:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                    description: 'The name: `/`-separated, valid UTF-8 without NUL, empty or `..` segments; at most 512 bytes.'
                value:
                    type: string
                    description: The content, at most 1 MiB.
                    format: bytes
                format:
                    type: integer
                    format: enum
                digest:
                    type: string
                    description: 'SHA-256 of the canonical form, in hex: equal for two texts that mean the same. Set by the server.'
                author:
                    type: string
                    description: Who wrote this version, when and why. Answers only.
                time:
                    type: string
                    format: date-time
                message:
                    type: string
                meta:
                    $ref: '#/components/schemas/Meta'
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: Where it was written and how old this copy is. Answers only.
            description: 'Config is one config entry: bytes kept as given, with a declared format and a canonical digest.'
        ConfigVersion:
            type: object
            properties:
                config:
                    $ref: '#/components/schemas/Config'
                deleted:
                    type: boolean
                    description: The version is a deletion.
            description: ConfigVersion is one kept version of a config entry.
        ConnectionLimit:
            type: object
            properties:
                max:
                    type: integer
                    format: uint32
                key:
                    type: array
                    items:
                        type: string
                    description: 'What is counted apart: `tenant`, `route`, `client`, `consumer`.'
            description: 'ConnectionLimit bounds what is open at a time in all proxies of a region: WebSockets, streams and requests that are not answered yet.'
        Consumer:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                plan:
                    type: string
                    description: A label that rules and limits may name.
                keys:
                    type: array
                    items:
                        $ref: '#/components/schemas/ConsumerKey'
                username:
                    type: string
                    description: The name in basic authentication; default `name`.
                password_hash:
                    type: string
                    description: A bcrypt hash with a cost of at most 12, as `htpasswd -B` writes it.
                disabled:
                    type: boolean
                    description: Its keys and its password are refused.
                meta:
                    $ref: '#/components/schemas/Meta'
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: Where it was written and how old this copy is. Answers only.
            description: 'Consumer is a caller that the access policies of its namespace know. It has hashes only: keys and passwords never reach a server.'
        ConsumerKey:
            type: object
            properties:
                name:
                    type: string
                    description: Tells it from the other keys of the consumer.
                hash:
                    type: string
                    description: '`sha256:` and the SHA-256 of the key in 64 hexadecimal digits.'
                expires:
                    type: string
                    description: 'From when it is refused; absent: never.'
                    format: date-time
            description: ConsumerKey is an API key.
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
                    description: '`https://a.example`, `https://*.b.example` for every host below it, or `*` for all.'
                methods:
                    type: array
                    items:
                        type: string
                    description: 'Absent: GET, HEAD and POST.'
                headers:
                    type: array
                    items:
                        type: string
                    description: The headers that requests may have, besides those that any page may send.
                expose:
                    type: array
                    items:
                        type: string
                    description: The headers of responses that pages may read, besides the common ones.
                credentials:
                    type: boolean
                    description: Whether requests may have cookies and the like.
                max_age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long a browser keeps the answer to a preflight, up to 24 h; absent is the browser's choice, 5 s.
            description: Cors lets pages of other origins read responses in a browser. The proxy answers their preflights.
        CreateInvitationRequest:
            type: object
            properties:
                lifetime:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: 10 minutes if absent; at most a day.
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
        DeleteConfigResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
        DeleteNamespaceResponse:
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
                    description: As in PutPlacementRequest.
        DeletePlacementResponse:
            type: object
            properties: {}
        DeleteResourceResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                warnings:
                    type: array
                    items:
                        type: string
                    description: Policies that are left without a target.
        DeleteRouteResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                warnings:
                    type: array
                    items:
                        type: string
                    description: Policies that are left without a target.
        DeleteServiceResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                warnings:
                    type: array
                    items:
                        type: string
                    description: Policies that are left without a target.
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
        Disagreement:
            type: object
            properties:
                region:
                    type: string
                about:
                    type: string
                problem:
                    type: string
        DiscardSupersededResponse:
            type: object
            properties:
                discarded:
                    type: string
        Document:
            type: object
            properties:
                resource:
                    $ref: '#/components/schemas/Resource'
                instance:
                    $ref: '#/components/schemas/Instance'
            description: Document is one record of a file.
        DocumentCheck:
            type: object
            properties:
                error:
                    allOf:
                        - $ref: '#/components/schemas/DocumentError'
                    description: Why its write would be rejected; absent if it would be accepted.
                warnings:
                    type: array
                    items:
                        type: string
                    description: As in PutResourceResponse, for the state after all documents are written.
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
            description: DocumentError has the fields of an error of the API.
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
                    description: 'The tier: 0 is used first, a later one when those before it have no healthy endpoint.'
                    format: uint32
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: Where the instance was written and how old this copy is.
            description: Endpoint is one address a client gets.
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
                previous_config:
                    allOf:
                        - $ref: '#/components/schemas/Config'
                    description: The config value before the change, if asked for and still known.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: |-
                        Of what another region owns: where it was written and how old this region's copy was. Of a deletion: the region that
                         owned it, and the revision up to which this region had its changes when it took the record away. For a record that was
                         deleted there that is the revision of its deletion. What is no longer shown for another reason is still there. The revision
                         of a record that went because its region keeps it from this one is that of its last version here.
            description: Event is one change of one record.
        ExcludedEndpoint:
            type: object
            properties:
                endpoint:
                    $ref: '#/components/schemas/Endpoint'
                reason:
                    type: string
            description: ExcludedEndpoint is an instance that the plan left out.
        ExplainResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                rule:
                    type: string
                    description: Which rule of the plan decided, for people.
                protocol:
                    type: integer
                    format: enum
                last_known:
                    type: boolean
                    description: 'No instance is healthy, in no region: the tiers are those that were last known.'
                island:
                    type: boolean
                    description: 'This region reaches no other: none is demoted.'
                regions:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExplainedRegion'
                    description: This region and the others that have an instance, in the order in which they are used.
                tiers:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExplainedTier'
                endpoints:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExplainedEndpoint'
                    description: The endpoints in the order of their priority, then those that get no traffic; at most 1,000.
                endpoints_left_out:
                    type: integer
                    description: How many endpoints are not shown.
                    format: uint32
                routes:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExplainedRoute'
                    description: The routes of the namespace that lead to the service.
                definition:
                    allOf:
                        - $ref: '#/components/schemas/ExplainedRecord'
                    description: The definition of the service, if it has one.
        ExplainRouteRequest:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                host:
                    type: string
                    description: The host of the request, with or without port.
                path:
                    type: string
                    description: The path with the query; empty is `/`.
                method:
                    type: string
                    description: Empty is GET.
                headers:
                    type: object
                    additionalProperties:
                        type: string
                read:
                    $ref: '#/components/schemas/ReadOptions'
                gateway:
                    type: string
                    description: 'The gateway of the namespace that the request comes by. Empty: the policies for gateways do not count, nor which hosts these give to others.'
        ExplainRouteResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                route:
                    allOf:
                        - $ref: '#/components/schemas/MatchingRoute'
                    description: 'The route that counts. Absent: none matches, and the request is answered with 404.'
                others:
                    type: array
                    items:
                        $ref: '#/components/schemas/MatchingRoute'
                    description: Others that match, in the order in which they would count; at most 20.
                settings:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExplainedSetting'
                    description: What policies say of the request, each value with the policy that it comes from.
                warnings:
                    type: array
                    items:
                        type: string
                    description: What may not be meant with the route, as the answer to a put says it.
                tenant:
                    type: string
                    description: The namespace whose routes the gateway takes for the host, if that is another one.
                namespace:
                    type: string
                result:
                    type: string
                    description: The location of a redirect, or the path and query that the service receives after a rewrite.
        ExplainedEndpoint:
            type: object
            properties:
                endpoint:
                    $ref: '#/components/schemas/Endpoint'
                share:
                    type: number
                    description: Its part of the requests of its tier, 0 to 1.
                    format: double
                excluded:
                    type: string
                    description: Why it gets no traffic; empty when it is in a tier.
                records:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExplainedRecord'
            description: ExplainedEndpoint is an instance and the records that it is made of.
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
                    description: Its part of the requests of the tier, 0 to 1.
                    format: double
        ExplainedRecord:
            type: object
            properties:
                kind:
                    type: string
                    description: 'What kind it is: instance, check, check-status, service or route.'
                name:
                    type: string
                    description: Its name within the namespace.
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: The region that wrote it, the revision of that region at which it last changed, and how old this copy is.
                says:
                    type: string
                    description: What it says, for people.
            description: ExplainedRecord is a record that a plan is made of.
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
                    description: 'What orders it: the round trip as measured, or as set. Absent where it is not known, and of this region.'
                why:
                    type: string
                    description: Why it stands where it stands, for people.
                instances:
                    type: integer
                    description: How many instances the service has there, and how many of them are in the tiers.
                    format: uint32
                serving:
                    type: integer
                    format: uint32
                age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How old this region's copy of its records is; of this region, the answer. Absent where that is not known.
            description: ExplainedRegion is a region of a plan, and what decided where it stands.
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
                    description: The named port of the service; empty is the default port.
                cluster:
                    type: string
                    description: The cluster that proxies know it by.
                hidden:
                    type: array
                    items:
                        type: string
                    description: 'The hosts for which another route gets all that this one matches, with that route''s name: `HOST: ROUTE`.'
                record:
                    $ref: '#/components/schemas/ExplainedRecord'
                matches:
                    type: string
                    description: Which paths it matches, for people.
                warnings:
                    type: array
                    items:
                        type: string
                    description: What may not be meant, as the answer to a put says it.
            description: ExplainedRoute is a route that leads to the service.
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
                    description: What the policy is for, such as `service web`.
                policy:
                    $ref: '#/components/schemas/ExplainedRecord'
            description: ExplainedSetting is a value that a traffic policy sets.
        ExplainedTier:
            type: object
            properties:
                priority:
                    type: integer
                    description: 0 is used first, a later one when those before it have no healthy endpoint.
                    format: uint32
                region:
                    type: string
                localities:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExplainedLocality'
            description: ExplainedTier is what is used together.
        ExtProc:
            type: object
            properties:
                service:
                    type: string
                    description: In the namespace of the policy.
                port:
                    type: string
                    description: The named port; empty is the default port.
                timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long it may take for each answer, 1 ms to 1 min; absent is 1 s.
                on_error:
                    type: integer
                    description: What happens when it does not answer.
                    format: enum
                request_body:
                    type: integer
                    format: enum
                response_body:
                    type: integer
                    format: enum
            description: ExtProc has a service look at requests and responses, and change them. It speaks Envoy's `ext_proc` over gRPC.
        ExternalAuthorization:
            type: object
            properties:
                service:
                    type: string
                port:
                    type: string
                    description: The named port; empty is the default port.
                path:
                    type: string
                    description: 'The path at which it is asked over HTTP. Empty: it is asked over gRPC, as envoy.service.auth.v3.Authorization.'
                send:
                    type: array
                    items:
                        type: string
                    description: Headers of the request that an HTTP service gets beside `authorization`, `cookie` and `accept`. A gRPC service gets all.
                take:
                    type: array
                    items:
                        type: string
                    description: Headers of its answer that are put into the request. What a client sent under these names is removed first.
                timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: 1 ms to 1 min; absent is 1 s.
                on_error:
                    type: integer
                    description: 'What becomes of a request when the service fails or is late: `deny` answers 503.'
                    format: enum
            description: ExternalAuthorization is a service of the namespace that decides about requests by their headers.
        Fault:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                target:
                    $ref: '#/components/schemas/Target'
                percent:
                    type: number
                    description: The share of requests, in percent; absent is all.
                    format: double
                delay:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long a request waits before it goes on, 1 ms to 5 min.
                status:
                    type: integer
                    description: 'What is answered instead of the service''s answer, 400 to 599; 0: the request goes on.'
                    format: uint32
                until:
                    type: string
                    description: When it ends; at most 30 days after the write.
                    format: date-time
                locked:
                    type: array
                    items:
                        type: string
                    description: Fields that no policy of a more special target overrides.
                meta:
                    $ref: '#/components/schemas/Meta'
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: Where it was written and how old this copy is. Answers only.
                rollout:
                    allOf:
                        - $ref: '#/components/schemas/Rollout'
                    description: 'Gives a new version to a share of the proxies first; absent: to all at once.'
            description: Fault delays or fails requests on purpose, until a time at which it ends by itself.
        FinishUpgradeRequest:
            type: object
            properties:
                without:
                    type: array
                    items:
                        type: string
                    description: Dead members whose version does not count. They must be upgraded before they start again, or be replaced.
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
                    description: Of the route; the policy may be one for its tenant or gateway.
                namespace:
                    type: string
                policy:
                    type: string
                refused:
                    type: boolean
                status:
                    type: integer
                    description: That of the answer, if it was refused.
                    format: uint32
                client:
                    type: string
                method:
                    type: string
                host:
                    type: string
                path:
                    type: string
                    description: Without the query, which may have secrets.
                request_id:
                    type: string
                    description: As in `x-request-id`, and in the answer to a refused request.
                matches:
                    type: array
                    items:
                        $ref: '#/components/schemas/FirewallMatch'
            description: FirewallEvent is a request that matched a rule, or that was refused.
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
                    description: The part of the request, such as `ARGS:q`.
                value:
                    type: string
                    description: The beginning of what matched, at most 100 bytes; empty where a secret may stand.
            description: FirewallMatch is a rule that a request matched.
        Forward:
            type: object
            properties:
                hosts:
                    type: array
                    items:
                        type: string
                    description: 'passthrough and tls: the names that clients ask for; empty is every other one.'
                service:
                    type: string
                port:
                    type: string
            description: Forward sends connections to a service.
        Gateway:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                listeners:
                    type: array
                    items:
                        $ref: '#/components/schemas/GatewayListener'
                proxies:
                    type: array
                    items:
                        type: string
                    description: |-
                        The proxies that may be this gateway, by the names in their certificates; `*` is every proxy of the namespace. Needed where a listener has a
                         certificate of the registry, since they get its key. Empty: every proxy of the namespace.
                serves:
                    type: array
                    items:
                        $ref: '#/components/schemas/ServedHosts'
                    description: |-
                        Hosts that the routes of other namespaces and tenants serve. For each host the entry with the most special pattern counts; what none
                         has is for the routes of the gateway's own namespace. With another tenant `proxies` are needed, since they learn its instances.
                meta:
                    $ref: '#/components/schemas/Meta'
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: Where it was written and how old this copy is. Answers only.
            description: Gateway is the listeners of the Envoys whose bootstrap names it. They serve the routes of its namespace.
        GatewayListener:
            type: object
            properties:
                name:
                    type: string
                    description: The name, unique within the gateway.
                port:
                    type: integer
                    description: The port, 1 to 65535.
                    format: uint32
                protocol:
                    type: integer
                    format: enum
                address:
                    type: string
                    description: The IP address; default 0.0.0.0.
                certificates:
                    type: array
                    items:
                        $ref: '#/components/schemas/ServedCertificate'
                    description: 'https and tls: the certificates, the one for clients that ask for another host first.'
                http3:
                    type: boolean
                    description: 'https: also HTTP/3, on the UDP port of the same number. Answers over TCP announce it.'
                clients:
                    allOf:
                        - $ref: '#/components/schemas/ClientCertificates'
                    description: 'https and tls: which client certificates are asked for.'
                redirect_https:
                    type: boolean
                    description: 'http: every request is answered with a redirect to https.'
                forward:
                    type: array
                    items:
                        $ref: '#/components/schemas/Forward'
                    description: 'tls, passthrough, tcp, udp: where connections go.'
                trusted_hops:
                    type: integer
                    description: 'http and https: the proxies in front of it whose x-forwarded-for and x-forwarded-proto are believed, at most 16.'
                    format: uint32
            description: GatewayListener is a port of a gateway.
        GetConfigResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                config:
                    $ref: '#/components/schemas/Config'
        GetFederationResponse:
            type: object
            properties:
                region:
                    $ref: '#/components/schemas/Region'
                fingerprint:
                    type: string
                    description: The fingerprint of the region's CA; empty without an identity.
                incarnation:
                    type: string
                fence:
                    type: integer
                    format: enum
                fence_reason:
                    type: string
                    description: Why it is fenced, or was the last time.
                fenced_at:
                    type: string
                    format: date-time
                peers:
                    type: array
                    items:
                        $ref: '#/components/schemas/Peer'
                quarantined:
                    type: string
                    description: Imported records that are kept and not shown.
                disagreements:
                    type: array
                    items:
                        $ref: '#/components/schemas/Disagreement'
                    description: Namespaces whose home other regions see elsewhere, and other contradictions.
                healing:
                    allOf:
                        - $ref: '#/components/schemas/Healing'
                    description: What the last healing brought back; absent if there was none since this node leads.
                reachability:
                    allOf:
                        - $ref: '#/components/schemas/Reachability'
                    description: Which regions this one reaches, and which of them each other one says that it reaches.
        GetProxyResponse:
            type: object
            properties:
                proxies:
                    type: array
                    items:
                        $ref: '#/components/schemas/Proxy'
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
        GetServiceResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                service:
                    allOf:
                        - $ref: '#/components/schemas/Service'
                    description: The definition; with `defined` false it shows the defaults.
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
                        What the regions say that they have of the service which send summaries here. A region that sends its instances too has
                         them above as well.
                next_page_token:
                    type: string
                    description: Continues `instances`.
        GetStatusResponse:
            type: object
            properties:
                region:
                    type: string
                region_id:
                    type: string
                    description: The 16-byte id of the region, in hex.
                node:
                    type: string
                version:
                    type: string
                leader:
                    type: string
                    description: The node that leads now; empty when none is known.
                term:
                    type: string
                applied_index:
                    type: string
                revision:
                    type: string
                    description: Revision of shard 1 (data) and what history is kept of it.
                compacted_revision:
                    type: string
                purged_revision:
                    type: string
                age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Since the node last knew that it was not behind.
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
                    description: 'The feature level of the region: what an upgrade brings beyond it is refused until every node can do it. It never falls.'
                    format: uint32
                state_hash:
                    type: string
                    description: |-
                        The hash of the state at `revision` and `applied_index`, in hex, when it was asked for; equal on every member at the
                         same applied index, and that of a backup of it.
                content_hash:
                    type: string
                    description: |-
                        The hash of what the region holds, in hex, when it was asked for: that of a backup of it, and of a region that was restored from
                         that backup, until somebody writes. It leaves out where log, alarms, fence and channels stand.
                backup:
                    $ref: '#/components/schemas/BackupStatus'
                leaderless:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: For how long the node has known no leader; absent while it knows one. Without a leader the region takes no writes.
                dead_nodes:
                    type: array
                    items:
                        type: string
                    description: Nodes of the region that this one has not heard for 2 s, by name.
                certificates:
                    type: array
                    items:
                        $ref: '#/components/schemas/Certificate'
                    description: The certificates that somebody has to renew; none without TLS and identity.
                version_level:
                    type: integer
                    description: The highest feature level that the version of this node can do.
                    format: uint32
                nodes_behind:
                    type: array
                    items:
                        type: string
                    description: 'The nodes that keep the region below it, by name: of an earlier version, or not started yet.'
                manual_finish:
                    type: boolean
                    description: 'This node has upgrade.finish: manual, so the feature level waits for FinishUpgrade.'
                secrets:
                    allOf:
                        - $ref: '#/components/schemas/SecretsStatus'
                    description: Absent on versions that do not report it.
        Hash:
            type: object
            properties:
                header:
                    type: string
                cookie:
                    type: string
                ttl:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: 'With it the proxy sets the cookie, if a request has none, for so long; 0s: until the browser ends. Absent: the service sets it.'
                source:
                    type: boolean
                    description: The address of the client.
            description: 'Hash is what keeps requests on one instance: the first of these that a request has.'
        HeaderChange:
            type: object
            properties:
                remove:
                    type: array
                    items:
                        type: string
                set:
                    type: object
                    additionalProperties:
                        type: string
                    description: Each stands in place of all headers of its name.
                add:
                    type: object
                    additionalProperties:
                        type: string
                    description: Each comes after those of its name.
            description: HeaderChange removes headers, then sets some, then adds some. The changes of several policies merge by header name.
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
                    description: Records that were changed here since, and so kept; at most 100 are named.
                kept_names:
                    type: array
                    items:
                        type: string
                unreachable:
                    type: array
                    items:
                        type: string
                    description: Channels that no peer could give back.
                lost:
                    type: array
                    items:
                        type: string
                    description: |-
                        What could not be healed because nobody who was reached has it, in words: regions that were not reached, namespaces that are
                         not federated, records of namespaces that this region does not know to be federated, and channels that are younger than the state.
                revision:
                    type: string
                    description: The revision at which healing began, and the highest revision of this region that a peer had seen.
                seen_revision:
                    type: string
            description: Healing is what a region brought back from its peers after it was found on old data.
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
                    description: Indexes of targets that are not registered or have no such TTL check; the client should register them again, with one.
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
                    description: 'Empty: every TTL check of the instance.'
                health:
                    type: integer
                    description: What the client says of itself; unspecified is passing.
                    format: enum
                output:
                    type: string
            description: HeartbeatTarget names the TTL check that is alive.
        Instance:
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
                    description: 'The id, unique within the service and region. Empty in a registration: the server makes `<address>-<port>`.'
                address:
                    type: string
                    description: An IP address (v4 or v6); a host name is refused.
                port:
                    type: integer
                    format: uint32
                ports:
                    type: object
                    additionalProperties:
                        type: integer
                        format: uint32
                    description: Further ports by the names of the definition.
                zone:
                    type: string
                weight:
                    type: integer
                    description: Share of traffic among equals, 1 to 65535; 0 in a registration means 100.
                    format: uint32
                tags:
                    type: array
                    items:
                        type: string
                metadata:
                    type: object
                    additionalProperties:
                        type: string
                draining:
                    type: boolean
                    description: 'Set while the instance leaves gracefully: it gets no new requests, those in flight end.'
                checks:
                    type: array
                    items:
                        $ref: '#/components/schemas/Check'
                    description: The checks of the instance; stored as records of their own.
                region:
                    type: string
                    description: The region of the instance. Set by the server.
                meta:
                    $ref: '#/components/schemas/Meta'
                health:
                    type: integer
                    description: The combined health of the checks. Answers only.
                    format: enum
                check_status:
                    type: array
                    items:
                        $ref: '#/components/schemas/CheckStatus'
                    description: The state of each check. Answers only.
                drain_until:
                    type: string
                    description: When a draining instance is removed, by the clock of the node that marked it. Set by the server.
                    format: date-time
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: Where it was written and how old this copy is. Answers only.
                deregister_after:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        Remove the instance once it has been critical for this long without a break, 10 s to 30 days; absent: never. When a
                         third of a service's instances or of all of the region, and at least 3, would go within a minute, none goes.
            description: Instance is one running copy of a service. It belongs to the region it was registered in.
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
                    description: The certificates (DER) of the region's CA; `fingerprint` is that of the first.
            description: Invitation is what the operator carries to the other region, as a file.
        Jwt:
            type: object
            properties:
                issuer:
                    type: string
                    description: What they say that made them.
                audiences:
                    type: array
                    items:
                        type: string
                    description: 'Those that they may be for, one of them; empty: any.'
                jwks:
                    type: string
                    description: The public keys of the issuer, as a JWKS document in JSON.
                keys:
                    allOf:
                        - $ref: '#/components/schemas/KeyService'
                    description: 'Instead of `jwks`: where the keys are fetched. Without both, `supercluster auth` finds them by OpenID Connect discovery at the issuer.'
                header:
                    type: string
                    description: Another header, whose whole value is the token.
                clock_skew:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How far the clock of the issuer may differ, 1 s to 10 min; absent is 1 min.
            description: 'Jwt describes the JSON Web Tokens that are taken, as `authorization: Bearer TOKEN`.'
        KeyService:
            type: object
            properties:
                service:
                    type: string
                    description: A service of the namespace, which proxies ask.
                port:
                    type: string
                    description: The named port; empty is the default port.
                path:
                    type: string
                    description: From `/`; default `/.well-known/jwks.json`.
                keep:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long they are kept, 10 s to 24 h; absent is 5 min.
                host:
                    type: string
                    description: The Host header for the service; default its name.
                url:
                    type: string
                    description: 'Instead of a service: an https URL, which `supercluster auth` asks.'
            description: KeyService is where the keys of an issuer are fetched.
        Limit:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                target:
                    $ref: '#/components/schemas/Target'
                rates:
                    type: array
                    items:
                        $ref: '#/components/schemas/Rate'
                    description: A request must be within all of them.
                scope:
                    type: integer
                    description: Who counts the rates.
                    format: enum
                cost:
                    type: integer
                    description: How many requests one request counts as, in all rates of this tenant that apply to it; 0 is what a more general policy says, or 1.
                    format: uint32
                on_error:
                    type: integer
                    description: What happens to a request whose global rates cannot be counted; absent is `allow`.
                    format: enum
                timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long a proxy waits for the servers, 10 ms to 10 s; absent is 250 ms.
                connections:
                    $ref: '#/components/schemas/ConnectionLimit'
                bandwidth:
                    $ref: '#/components/schemas/Bandwidth'
                tenants:
                    type: array
                    items:
                        type: string
                    description: 'In a policy for a gateway: it holds only for the hosts of these tenants. Empty is all.'
                locked:
                    type: array
                    items:
                        type: string
                    description: Fields that no policy of a more special target overrides. Only `cost` could be.
                meta:
                    $ref: '#/components/schemas/Meta'
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: Where it was written and how old this copy is. Answers only.
                rollout:
                    allOf:
                        - $ref: '#/components/schemas/Rollout'
                    description: 'Gives a new version to a share of the proxies first; absent: to all at once.'
            description: 'Limit bounds requests, connections and bandwidth. Limits do not override each other: all that apply hold, and a target may have several.'
        Link:
            type: object
            properties:
                region:
                    type: string
                region_id:
                    type: string
                state:
                    type: string
                    description: connecting, up, stalled, refused.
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
        LinkTenantRequest:
            type: object
            properties:
                tenant:
                    type: string
                region:
                    type: string
                remote:
                    type: string
                    description: The uid of the tenant in that region, in hex, or its name as that region last told; empty with `remove`.
                remove:
                    type: boolean
        LinkTenantResponse:
            type: object
            properties:
                warnings:
                    type: array
                    items:
                        type: string
                    description: 'With `remove`: as in RemovePeerResponse.'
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
        ListLinksResponse:
            type: object
            properties:
                links:
                    type: array
                    items:
                        $ref: '#/components/schemas/Link'
                node:
                    type: string
                    description: The node that holds the links; another one answers for it.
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
        ListProxiesResponse:
            type: object
            properties:
                proxies:
                    type: array
                    items:
                        $ref: '#/components/schemas/Proxy'
                next_page_token:
                    type: string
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
        ListResourcesResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                resources:
                    type: array
                    items:
                        $ref: '#/components/schemas/Resource'
                    description: Config entries come with their values.
                next_page_token:
                    type: string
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
        ListScheduleStatusResponse:
            type: object
            properties:
                node:
                    type: string
                    description: 'The node that makes the backups: the leader.'
                schedules:
                    type: array
                    items:
                        $ref: '#/components/schemas/ScheduleStatus'
                revision:
                    type: string
                    description: The revision of the region now.
                system_revision:
                    type: string
                    description: That of its system shard, which has tenants, namespaces and peers.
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
        ListSupersededResponse:
            type: object
            properties:
                records:
                    type: array
                    items:
                        $ref: '#/components/schemas/Superseded'
                    description: At most 1,000, or about 1 MiB.
                total:
                    type: string
                header:
                    $ref: '#/components/schemas/ReadHeader'
                next_page_token:
                    type: string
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
                silent_nodes:
                    type: array
                    items:
                        type: string
                    description: 'Nodes that did not answer: their clients are not counted.'
            description: ListTrafficStatusResponse has the statuses by kind and name.
        Logged:
            type: object
            properties:
                status:
                    type: integer
                    description: Answers with this HTTP status or a higher one, gRPC calls that failed at the server, and connections that failed.
                    format: uint32
                slower:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: What took longer, 1 ms to 1 h.
                percent:
                    type: number
                    description: A share of all, in percent.
                    format: double
            description: 'Logged says what is logged: whatever one of these holds for.'
        Login:
            type: object
            properties:
                issuer:
                    type: string
                    description: The https URL of the provider.
                client_id:
                    type: string
                scopes:
                    type: array
                    items:
                        type: string
                    description: What is asked for beside `openid`.
                callback:
                    type: string
                    description: The path that the provider sends browsers back to; default `/oauth2/callback`. The policy must apply to it.
                logout:
                    type: string
                    description: The path that ends a session; default `/oauth2/logout`.
                session:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long a login holds, 1 min to 30 days; absent is 8 h.
            description: Login is the authorization code flow of OpenID Connect, with PKCE. The client secret is in a file of `supercluster auth`.
        LookupResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/ReadHeader'
                endpoints:
                    type: array
                    items:
                        $ref: '#/components/schemas/Endpoint'
                    description: The endpoints in the order of their priority.
                excluded:
                    type: array
                    items:
                        $ref: '#/components/schemas/ExcludedEndpoint'
                    description: The instances that get no traffic, with the reason.
                rule:
                    type: string
                    description: Which rule of the plan decided, for people.
                protocol:
                    type: integer
                    format: enum
                last_known:
                    type: boolean
                    description: 'No instance is healthy, in no region: the endpoints are those that were last known.'
        MakeBootstrapResponse:
            type: object
            properties:
                region:
                    type: string
                servers:
                    type: array
                    items:
                        type: string
                    description: The gRPC addresses of every node of the region, host:port.
                tls:
                    type: boolean
                    description: The server listens with TLS and asks for a client certificate.
                role:
                    type: string
                    description: 'What the caller is here: proxy, reader or operator.'
        MatchingRoute:
            type: object
            properties:
                host:
                    type: string
                    description: The host of the route that matches.
                matches:
                    type: string
                    description: Which requests of its hosts it matches, for people.
                goes_to:
                    type: string
                    description: Where they go, for people.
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
                    description: Since this node last heard from it.
                proxies:
                    type: integer
                    format: uint32
                self:
                    type: boolean
                certificate:
                    allOf:
                        - $ref: '#/components/schemas/Certificate'
                    description: That of the node's server; absent without TLS, and while the node does not answer.
                role:
                    type: string
                    description: 'voter, joining, standby or leaving. Servers of versions before leave it empty: all their members vote.'
                progress:
                    type: string
                    description: 'Of a node that joins or leaves: how far it is, or what it waits for.'
        MessageChange:
            type: object
            properties:
                headers:
                    $ref: '#/components/schemas/HeaderChange'
                body:
                    $ref: '#/components/schemas/BodyChange'
            description: MessageChange is what changes in requests, or in responses.
        Meta:
            type: object
            properties:
                create_revision:
                    type: string
                    description: Revision at which the record was created.
                modify_revision:
                    type: string
                    description: |-
                        Revision of this region at which it last changed here. Of what this region owns it is what If-Match and
                         `expect_revision` compare; of other records that is `source.revision`.
                version:
                    type: string
                    description: How many times the record changed since it was created, from 1.
                region:
                    type: string
                    description: The region that owns the record.
            description: Meta says where an answer stands in the history of the store. Answers only; ignored in requests.
        Mirror:
            type: object
            properties:
                service:
                    type: string
                namespace:
                    type: string
                port:
                    type: string
                percent:
                    type: number
                    description: The share of requests, in percent; absent is all.
                    format: double
                keep_host:
                    type: boolean
                    description: Sends the host unchanged. By default `-shadow` is appended to the host name of a copy. Needs feature level 6.
            description: Mirror sends copies of requests to a service, whose answers are dropped.
        Namespace:
            type: object
            properties:
                tenant:
                    type: string
                    description: The tenant the namespace belongs to.
                name:
                    type: string
                    description: 'The name: a DNS label of at most 63 bytes, not one of the reserved words `global`, `ns`, `service`.'
                description:
                    type: string
                    description: Free text for people.
                id:
                    type: integer
                    description: The local numeric id, never reused. Set by the server.
                    format: uint32
                meta:
                    $ref: '#/components/schemas/Meta'
            description: Namespace groups names within a tenant.
        Node:
            type: object
            properties:
                name:
                    type: string
                replica:
                    type: string
                    description: The replica id in the Raft group.
                grpc_address:
                    type: string
                    description: 'Addresses other programs reach: host:port.'
                http_address:
                    type: string
                raft_address:
                    type: string
                federation_address:
                    type: string
                    description: Where other regions reach it, over UDP; empty when it has no identity.
                probe_address:
                    type: string
                    description: Where other regions probe it, over TCP; empty when it has no identity.
                feature_level:
                    type: integer
                    description: 'The highest feature level of log entries that it applies; 0: it is of a version that does not tell, with level 4 at most.'
                    format: uint32
            description: Node is one server of the region, as the bootstrap of proxies names it.
        NodeClock:
            type: object
            properties:
                node:
                    type: string
                offset:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: 'Ahead; negative: behind.'
            description: NodeClock is how far the clock of a node is from that of the node that leads its region.
        Outliers:
            type: object
            properties:
                failures:
                    type: integer
                    format: uint32
                ratio:
                    type: integer
                    format: uint32
                min_requests:
                    type: integer
                    format: uint32
                recovery:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long it is out, 1 s to 1 h. Absent is 10 s.
                max_ejected:
                    type: integer
                    description: At most this share of the instances, in percent; 0 is 50.
                    format: uint32
            description: Outliers takes single instances out that fail while others work. What a failure is says Breaker.
        Peer:
            type: object
            properties:
                region:
                    $ref: '#/components/schemas/Region'
                alias:
                    type: integer
                    description: The number that stands for the region in this region's store.
                    format: uint32
                fingerprints:
                    type: array
                    items:
                        type: string
                    description: Fingerprints of its CA certificates.
                link:
                    type: string
                    description: connecting, up, stalled, refused; empty on a node that holds no link.
                age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: 'How old what this region has of it is; absent: never heard.'
                quarantined:
                    type: string
        Placement:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                prefix:
                    type: string
                home:
                    type: string
                    description: Name or id of the home region.
                epoch:
                    type: string
                    description: How often the home changed, from 1; 0 in the answers of ResourceService.
                meta:
                    allOf:
                        - $ref: '#/components/schemas/Meta'
                    description: Of the answers of ResourceService only.
        Port:
            type: object
            properties:
                name:
                    type: string
                port:
                    type: integer
                    format: uint32
                protocol:
                    type: integer
                    format: enum
            description: Port is a named port of a service.
        PreviewTrafficRequest:
            type: object
            properties:
                resources:
                    type: array
                    items:
                        $ref: '#/components/schemas/Resource'
                    description: Records as they would be written. Those that configure no proxies are ignored.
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
                    description: 'Nodes that did not answer: what changes for their clients is not known.'
                not_computed:
                    type: string
                    description: Why it was not computed; empty if it was.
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
                    description: '`envoy` or `grpc`.'
                role:
                    type: string
                    description: '`edge`, `sidecar` or `grpc`.'
                user_agent:
                    type: string
                address:
                    type: string
                node:
                    type: string
                    description: The server it is connected to.
                zone:
                    type: string
                protocol:
                    type: string
                    description: '`delta` or `sotw`.'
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
                    description: The version of an Envoy, such as 1.40.0; empty if it is not known.
                warnings:
                    type: array
                    items:
                        type: string
                    description: What the proxy does not serve or enforce, because it rejects a resource or is too old for a policy.
            description: Proxy is one connected xDS client.
        ProxyType:
            type: object
            properties:
                type:
                    type: string
                    description: 'Short name: cluster, endpoint, listener, route, host, secret.'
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
                    description: Since the last acknowledgement.
                pending:
                    type: boolean
                nack:
                    type: string
                    description: The text of the last NACK, empty when the last answer was an acknowledgement.
                nack_time:
                    type: string
                    format: date-time
                nacks:
                    type: string
                held_back:
                    type: array
                    items:
                        $ref: '#/components/schemas/TrafficRejection'
                    description: Resources of which the client gets an earlier version, since others rejected the newest.
            description: ProxyType is the state of one resource type on one stream.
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
                    description: Policies that do not reach a region to which their targets go.
        PutConfigRequest:
            type: object
            properties:
                config:
                    $ref: '#/components/schemas/Config'
                expect_revision:
                    type: string
                    description: Refuse unless the entry is at this revision (the ETag); 0 does not check.
                create_only:
                    type: boolean
                    description: Refuse if the entry exists.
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
                    description: Without the value; of `meta` the modify revision and the region.
                warnings:
                    type: array
                    items:
                        type: string
                    description: 'What may not be meant, for people: a put without a format turned a JSON, YAML or TOML entry into text.'
        PutImportRequest:
            type: object
            properties:
                region:
                    type: string
                selector:
                    type: array
                    items:
                        $ref: '#/components/schemas/Term'
                    description: None shows everything.
        PutImportResponse:
            type: object
            properties:
                warnings:
                    type: array
                    items:
                        type: string
                    description: Policies that the selector hides, although it shows their targets.
        PutPlacementRequest:
            type: object
            properties:
                placement:
                    $ref: '#/components/schemas/Placement'
                force:
                    type: boolean
                    description: Do it although records that are shown would no longer be. Without it such a request is refused with their number.
        PutPlacementResponse:
            type: object
            properties:
                placement:
                    $ref: '#/components/schemas/Placement'
                warnings:
                    type: array
                    items:
                        type: string
                    description: Policies that do not reach a region to which their targets go.
        PutResourceRequest:
            type: object
            properties:
                resource:
                    $ref: '#/components/schemas/Resource'
                expect_revision:
                    type: string
                    description: Refuse unless the resource is at this revision (the ETag); 0 does not check.
                create_only:
                    type: boolean
                    description: Refuse if it exists.
                options:
                    $ref: '#/components/schemas/WriteOptions'
                force:
                    type: boolean
                    description: |-
                        Do it although records that are shown would no longer be: a placement may take them out of sight. Without it such a request is refused
                         with their number.
                at_once:
                    type: boolean
                    description: Write a policy at once although it has `rollout`.
        PutResourceResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                resource:
                    allOf:
                        - $ref: '#/components/schemas/Resource'
                    description: As it is stored. A config entry comes without its value.
                warnings:
                    type: array
                    items:
                        type: string
                    description: What was accepted and is probably not meant, or is not honoured by all clients.
                rolling_out:
                    type: boolean
                    description: 'The resource is a new version of a policy with `rollout`: it is stored once it has passed all steps.'
        PutRouteRequest:
            type: object
            properties:
                route:
                    $ref: '#/components/schemas/Route'
                expect_revision:
                    type: string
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
                        What may not be meant, for people: another route that takes requests from this one or loses some to it, a service that does
                         not exist. The route is written all the same.
        PutServiceRequest:
            type: object
            properties:
                service:
                    $ref: '#/components/schemas/Service'
                expect_revision:
                    type: string
                    description: Refuse unless the definition is at this revision; 0 does not check.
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
                    description: 'What may not be meant, for people: clients that do not reach the instances as the definition says. It is written all the same.'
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
                    description: collision, not-home, malformed.
                sequence:
                    type: string
        Rate:
            type: object
            properties:
                requests:
                    type: integer
                    format: uint32
                per:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Whole tenths of a second, up to 31 days; absent is 1 s.
                burst:
                    type: integer
                    description: How many may come at once; 0 is `requests`.
                    format: uint32
                key:
                    type: array
                    items:
                        type: string
                    description: |-
                        What is counted apart: `tenant`, `route`, `client` (the address), `header:NAME`, and in global rates `consumer` and `claim:NAME`; of
                         several each combination. Requests without such a value are counted together. Empty: all are.
                plans:
                    type: array
                    items:
                        type: string
                    description: 'In a global rate: it holds only for consumers with one of these plans. Empty is everybody.'
            description: Rate is so many requests in a time.
        ReachRow:
            type: object
            properties:
                region:
                    type: string
                    description: Absent where the region is the one that answers.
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
                    description: The clock of the region that answers, when it answered.
                    format: date-time
            description: ReachRow is what one region says that it reaches.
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
                    description: 'This region reaches nobody: what it holds of others is as it was, and nobody is away because of it.'
                for:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long that has been so.
                regions:
                    type: array
                    items:
                        $ref: '#/components/schemas/RegionReach'
                rows:
                    type: array
                    items:
                        $ref: '#/components/schemas/ReachRow'
                    description: What each other region said last, and how long ago.
                nodes:
                    type: array
                    items:
                        $ref: '#/components/schemas/NodeClock'
                    description: The clocks of the other nodes of this region, as the one that leads sees them.
            description: |-
                Reachability is what this region knows of how regions can be reached. It orders them: one that is away comes last, and
                 nothing of it is removed.
        ReadHeader:
            type: object
            properties:
                region:
                    type: string
                    description: The region that answered.
                node:
                    type: string
                    description: The node that answered.
                revision:
                    type: string
                    description: The revision of shard 1 (data) that the answer shows.
                age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long ago this node last knew that it was not behind. Zero for a linearizable read.
                incarnation:
                    type: string
                    description: |-
                        The incarnation of the region that `revision` is of; a watch that goes on from here gives it as `from_incarnation`.
                         0 while the region exchanges nothing with others.
            description: |-
                ReadHeader says how fresh an answer is. Over HTTP the headers X-Supercluster-Region, -Node, -Revision, -Incarnation and
                 -Age of the answer say the same.
        ReadOptions:
            type: object
            properties:
                consistency:
                    type: integer
                    format: enum
                max_age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: 'BOUNDED, and every level but HOME if it is given: how old the copy of each region whose records the answer shows may be, and what this node has of its own.'
                forward:
                    type: boolean
                    description: 'BOUNDED: when a copy is older, ask the home of the records instead of failing.'
                session:
                    type: string
                    description: 'SESSION, and every level but HOME if it is given: the `session_token` of an answer, or several separated by commas.'
            description: ReadOptions name the read level of a request.
        Redirect:
            type: object
            properties:
                scheme:
                    type: string
                    description: '`http` or `https`.'
                host:
                    type: string
                port:
                    type: integer
                    format: uint32
                path:
                    type: string
                    description: The whole path, or what stands for the prefix of the route. The query stays.
                prefix:
                    type: string
                status:
                    type: integer
                    description: 301, 302, 303, 307 or 308; 0 is 302.
                    format: uint32
            description: |-
                Redirect answers with another address. What it does not name stays as it was asked for, except that the port of the
                 request is dropped when the scheme changes or `host` is set.
        Region:
            type: object
            properties:
                id:
                    type: string
                    description: The 16-byte id in hex, minted at the first start of the region and never changed.
                name:
                    type: string
                    description: 'The name: a DNS label of at most 63 bytes, not one of `addr`, `global`, `ns`, `service`.'
                aliases:
                    type: array
                    items:
                        type: string
                    description: Further names that mean this region, such as one it had before.
                addresses:
                    type: array
                    items:
                        type: string
                    description: 'Where its federation listeners are: host:port.'
                feed_key:
                    type: string
                    description: The public key (Ed25519) that its feeds are signed with.
                    format: bytes
                ca_certificates:
                    type: array
                    items:
                        type: string
                        format: bytes
                    description: The certificates (DER) of its root authorities.
                trust_domain:
                    type: string
                    description: The trust domain of its SPIFFE ids.
                updated:
                    type: string
                    description: When this last changed, by the clock of the node that wrote it. For display only.
                    format: date-time
                probe_addresses:
                    type: array
                    items:
                        type: string
                    description: 'Where its probe listeners are: host:port. What they answer is what other regions measure.'
                costs:
                    type: array
                    items:
                        $ref: '#/components/schemas/RegionCost'
                    description: What an operator set as the cost from this region to others, instead of the round trip as measured.
            description: 'Region is a region as another one knows it: this region itself, or a peer.'
        RegionCost:
            type: object
            properties:
                region:
                    type: string
                    description: The id of the region in hex.
                cost:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
            description: RegionCost is the cost to a region. Regions are preferred by it, the least first.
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
                    description: How long it has had the state.
                why:
                    type: string
                cost:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: 'What regions are ordered by; absent: not known.'
                cost_set:
                    type: boolean
                    description: The cost was set by an operator.
                round_trip:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: 'As measured; absent: not yet.'
                probed:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long ago its probe listener answered, it answered on the own link, and what is here of it was the newest; absent:
                         never.
                heard:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                feed:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                falls:
                    type: integer
                    description: How often it went away lately; a region that did must answer the longer before it is up again.
                    format: uint32
                confirmed:
                    type: boolean
                    description: That it is away was said by another region too.
                known:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long it has been known, how long ago it went away last, and how long it has answered again; between nodes.
                fell:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                steady:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                probe_error:
                    type: string
                    description: Why the last probe failed; empty when it did not.
                clock_offset:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: 'How far its clock is ahead of this region''s, to half a round trip; negative: behind; absent: not known.'
            description: RegionReach is how this region can reach another.
        RegionSummary:
            type: object
            properties:
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: The region, its revision at which the numbers changed last, and how old this copy of them is.
                zones:
                    type: array
                    items:
                        $ref: '#/components/schemas/ZoneCapacity'
                    description: By zone; instances without a zone are in one of an empty name.
            description: RegionSummary is what another region says that it has of a service, in numbers.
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
        RemoveMemberResponse:
            type: object
            properties: {}
        RemovePeerResponse:
            type: object
            properties:
                warnings:
                    type: array
                    items:
                        type: string
                    description: How many routes, config entries and service definitions of the region were shown here until now.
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
                namespace:
                    type: string
                name:
                    type: string
                target:
                    $ref: '#/components/schemas/Target'
                balance:
                    $ref: '#/components/schemas/Balance'
                retry:
                    $ref: '#/components/schemas/Retry'
                timeouts:
                    allOf:
                        - $ref: '#/components/schemas/Timeouts'
                    description: The `timeouts` of a route win over these, field by field.
                breaker:
                    $ref: '#/components/schemas/Breaker'
                outliers:
                    allOf:
                        - $ref: '#/components/schemas/Outliers'
                    description: Not with a breaker, which goes before these. An empty one of either takes that of a more general policy away.
                bounds:
                    $ref: '#/components/schemas/Bounds'
                locked:
                    type: array
                    items:
                        type: string
                    description: Fields that no policy of a more special target overrides.
                meta:
                    $ref: '#/components/schemas/Meta'
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: Where it was written and how old this copy is. Answers only.
                rollout:
                    allOf:
                        - $ref: '#/components/schemas/Rollout'
                    description: 'Gives a new version to a share of the proxies first; absent: to all at once.'
            description: |-
                Resilience is a traffic policy. One for a route takes only what concerns single requests: `retry` without its budget, `timeouts` and
                 `balance.hash`. What gRPC clients do not honour the answer of a write says.
        Resource:
            type: object
            properties:
                service:
                    allOf:
                        - $ref: '#/components/schemas/Service'
                    description: The names of these fields are the names of the kinds, with `_` for `-`.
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
                author:
                    type: string
                    description: |-
                        Who wrote this version, when and why. Answers only; empty where the region does not keep it (below feature level 5
                         that is everything but config).
                time:
                    type: string
                    format: date-time
                message:
                    type: string
            description: Resource is one record, and who wrote it last.
        ResourceVersion:
            type: object
            properties:
                resource:
                    $ref: '#/components/schemas/Resource'
                deleted:
                    type: boolean
                    description: 'The version is a deletion: `resource` has only names, revisions and who did it.'
            description: ResourceVersion is one kept version.
        Retry:
            type: object
            properties:
                attempts:
                    type: integer
                    description: Not counting the first; absent is 2, 0 is never.
                    format: uint32
                on:
                    type: array
                    items:
                        type: integer
                        format: enum
                    description: 'Answers after which a request is sent again: GET, HEAD, OPTIONS and calls to a gRPC service.'
                all_methods:
                    type: boolean
                    description: Also other methods, of which some do their work twice then.
                budget:
                    type: integer
                    description: At most this share of the requests under way to a service are repeated ones, in percent; 3 always may be.
                    format: uint32
                backoff:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: The time before the first one, 1 ms to 1 min; it doubles up to ten times that, and a random part of it is waited. Absent is 25 ms.
                hedge:
                    type: boolean
                    description: When an attempt takes longer than `timeouts.try`, it goes on while the next one starts, and the first answer counts.
            description: Retry says how often and when a failed request is sent again. One that cannot have been worked on always is.
        Rewrite:
            type: object
            properties:
                prefix:
                    type: string
                    description: |-
                        Stands for the prefix of the route: with `/api` and the rewrite `/`, /api/users is /users. One slash joins it to the
                         rest of the path, unless it or the prefix ends within a segment, as `/img-` does.
                path:
                    type: string
                    description: Stands for the whole path. The query stays.
                regex:
                    type: string
                    description: Each match of this regular expression (RE2) in the path is replaced by `substitution`, in which \1 is the first group.
                substitution:
                    type: string
                host:
                    type: string
                    description: The host that the service sees.
            description: Rewrite changes what the service sees of a request. At most one of `prefix`, `path` and `regex` is set.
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
                    description: The revision of the version whose content is written again, at the home of the entry (`source.revision`).
                expect_revision:
                    type: string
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
                    description: The revision of the version that is written again, at the home of the resource (`source.revision`).
                expect_revision:
                    type: string
                options:
                    $ref: '#/components/schemas/WriteOptions'
                force:
                    type: boolean
                    description: As in PutResourceRequest.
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
                    description: As in PutResourceResponse.
        Rollout:
            type: object
            properties:
                steps:
                    type: array
                    items:
                        type: integer
                        format: uint32
                    description: The share of the proxies that have the new version in each step, in percent, rising; empty is 5, 50, 100.
                wait:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long each step is watched at least, 1 s to 24 h; absent is 1 min.
                max_errors:
                    type: number
                    description: By how many percentage points the share of answers 400 to 599 may be above that with the old version; absent is 1.
                    format: double
                min_requests:
                    type: integer
                    description: How many requests must succeed with the new version in each step; absent is 20. With 0 a step passes without traffic.
                    format: uint32
            description: |-
                Rollout says how a new version of a policy reaches the proxies: in steps, each of which is watched. A version that proxies reject, or
                 that causes errors, is rolled back.
        RolloutProgress:
            type: object
            properties:
                proxies:
                    type: integer
                    description: Connected Envoys that the policy concerns.
                    format: uint32
                canaries:
                    type: integer
                    description: Those of them that get the new version.
                    format: uint32
                canary_ids:
                    type: array
                    items:
                        type: string
                    description: The ids of the first 20.
                new_version:
                    $ref: '#/components/schemas/AnswerCounts'
                old_version:
                    $ref: '#/components/schemas/AnswerCounts'
            description: RolloutProgress is what was observed in a step.
        RolloutStatus:
            type: object
            properties:
                kind:
                    type: string
                name:
                    type: string
                id:
                    type: string
                    description: Differs between the rollouts of a policy.
                state:
                    type: integer
                    format: enum
                step:
                    type: integer
                    description: 'Counts from 1; 0: no proxy has got the new version.'
                    format: uint32
                steps:
                    type: array
                    items:
                        type: integer
                        format: uint32
                    description: The shares of all steps, in percent.
                reason:
                    type: string
                    description: What it waits for, or why it ended.
                progress:
                    $ref: '#/components/schemas/RolloutProgress'
                since:
                    type: string
                    description: When the step began, or the rollout ended.
                    format: date-time
                candidate:
                    allOf:
                        - $ref: '#/components/schemas/Resource'
                    description: The new version and who wrote it. Only if the request names the policy.
            description: RolloutStatus is the last rollout of a policy.
        Route:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                hosts:
                    type: array
                    items:
                        type: string
                    description: 'The hosts: exact names, `*` for all, or `*.example.org`.'
                prefix:
                    type: string
                    description: The path prefix, from `/`; default `/`.
                service:
                    type: string
                    description: The service requests go to.
                port:
                    type: string
                    description: The named port; empty is the default port.
                whole_segments:
                    type: boolean
                    description: |-
                        Whether the prefix ends at a path segment: `/api` matches /api and /api/v1, not /apiary. The server sets it with every write,
                         whatever is sent, unless the prefix ends with neither a letter, a digit nor a slash: `/img-` matches /img-1.png. It is false in
                         routes of versions that did not know it, too: these match all that begins with the prefix.
                match:
                    $ref: '#/components/schemas/RouteMatch'
                backends:
                    type: array
                    items:
                        $ref: '#/components/schemas/Backend'
                    description: Several services that share the requests.
                rewrite:
                    $ref: '#/components/schemas/Rewrite'
                redirect:
                    $ref: '#/components/schemas/Redirect'
                answer:
                    $ref: '#/components/schemas/Answer'
                mirror:
                    $ref: '#/components/schemas/Mirror'
                meta:
                    $ref: '#/components/schemas/Meta'
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: Where it was written and how old this copy is. Answers only.
                timeouts:
                    $ref: '#/components/schemas/Timeouts'
            description: |-
                Route says what happens to the requests of some hosts. It has exactly one of `service`, `backends`, `redirect` and `answer`. Of the
                 routes that match a request one counts: the more exact host, then an exact path, a regular expression, the longest prefix, a
                 method, more headers, more parameters of the query, the first name.
        RouteMatch:
            type: object
            properties:
                prefix:
                    type: string
                    description: The same as `prefix` of the route, where the server moves it to.
                path:
                    type: string
                    description: The whole path, without the query.
                regex:
                    type: string
                    description: A regular expression (RE2) for the whole path, without the query.
                methods:
                    type: array
                    items:
                        type: string
                    description: One of these methods, in capitals.
                headers:
                    type: object
                    additionalProperties:
                        type: string
                    description: Headers with exactly these values; names in any letter case.
                header_patterns:
                    type: object
                    additionalProperties:
                        type: string
                    description: Headers whose whole value matches a regular expression (RE2); `.*` asks only that the header is there.
                query:
                    type: object
                    additionalProperties:
                        type: string
                    description: Parameters of the query with exactly these values, as the client escapes them.
                query_patterns:
                    type: object
                    additionalProperties:
                        type: string
                    description: Parameters of the query whose whole value matches a regular expression (RE2).
            description: |-
                RouteMatch says which requests of its hosts a route is for. All that it names must hold. At most one of `prefix`, `path` and
                 `regex` is set; none is every path.
        ScheduleStatus:
            type: object
            properties:
                name:
                    type: string
                to:
                    type: string
                state:
                    type: string
                    description: '`starting`, `ok`, `failing` or `paused`.'
                last_full:
                    type: string
                    description: The newest full backup, and its size in bytes.
                    format: date-time
                size:
                    type: string
                covered_until:
                    type: string
                    description: Every write that was acknowledged before this time can be restored.
                    format: date-time
                revision:
                    type: string
                    description: The newest revision that can be restored.
                problems:
                    type: array
                    items:
                        type: string
                    description: What fails now, and what to do about it.
                system_revision:
                    type: string
                    description: The newest revision of the system shard that the leader knows to be stored.
                warnings:
                    type: array
                    items:
                        type: string
                    description: Conditions that need attention but do not stop the backups.
            description: ScheduleStatus says what a schedule has stored and verified.
        Schema:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                prefix:
                    type: string
                    description: 'It is for the entries whose names begin so; empty: for all of the namespace.'
                document:
                    type: string
                    description: The schema in JSON or YAML, draft 2020-12 unless `$schema` names another one, at most 64 KiB. A `$ref` stays within it.
                meta:
                    $ref: '#/components/schemas/Meta'
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: Where it was written and how old this copy is. Answers only.
            description: Schema is a JSON Schema that config entries must meet.
        SealedKey:
            type: object
            properties:
                key:
                    type: string
                    description: The id of the key in the file `secrets.key` of the region's servers.
                data_key:
                    type: string
                    description: The data key, encrypted with that key.
                    format: bytes
                data:
                    type: string
                    description: The private key, encrypted with the data key.
                    format: bytes
            description: SealedKey is an encrypted private key.
        SecretsStatus:
            type: object
            properties:
                key_id:
                    type: string
                    description: Identifies the key in the node's `secrets.key` without revealing it; empty if the node has none.
                problems:
                    type: array
                    items:
                        type: string
                    description: The secrets that the node cannot decrypt, with one entry for each cause.
            description: SecretsStatus says whether a node can decrypt the secrets that its region stores.
        ServedCertificate:
            type: object
            properties:
                certificate:
                    type: string
                    description: A name, or a path that begins with `/`.
                key:
                    type: string
                    description: The path of the key; only beside a path.
            description: |-
                ServedCertificate is a certificate with its key: a `certificate` of the namespace by its name, or PEM files on the machine of each
                 proxy, the chain with the server's certificate first. A client gets the one that is for the host that it asks for.
        ServedHosts:
            type: object
            properties:
                tenant:
                    type: string
                    description: 'Empty: that of the gateway.'
                namespace:
                    type: string
                    description: 'Empty: `default`.'
                hosts:
                    type: array
                    items:
                        type: string
                    description: Exact names, `*.shop.example`, or `*` for all; at most 10,000 in all entries together.
                scripts:
                    type: boolean
                    description: Scripts (`lua`) of another tenant run, too. They could take the memory of the proxy, so without this their routes answer 503.
                access_log:
                    allOf:
                        - $ref: '#/components/schemas/AccessLog'
                    description: |-
                        A log with only the requests that routes of this namespace serve; its collector is a service there. The gateway says it, not the tenant,
                         since a change of a log renews the connections of all. At most 100 entries may have one.
            description: ServedHosts are hosts of a gateway that belong to a namespace.
        Service:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                protocol:
                    type: integer
                    description: The protocol of the default port.
                    format: enum
                ports:
                    type: array
                    items:
                        $ref: '#/components/schemas/Port'
                    description: Named ports beside the default one.
                metadata:
                    type: object
                    additionalProperties:
                        type: string
                fail_closed:
                    type: boolean
                    description: |-
                        What clients get when no instance is healthy, in no region: none when it is set, otherwise those that were last
                         known, marked so. Instances that were never checked, or that drain, are never among them.
                tls:
                    allOf:
                        - $ref: '#/components/schemas/BackendTLS'
                    description: 'The instances speak TLS on all their ports: how proxies and health checks verify them. Absent: they speak plain text.'
                meta:
                    $ref: '#/components/schemas/Meta'
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: Where it was written and how old this copy is. Answers only.
            description: |-
                Service is the optional definition of a service: placed at one home, with defaults when missing.
                 A service exists once it has an instance, with or without a definition.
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
                    description: The regions that have an instance, this one first. The numbers above count the instances of all of them.
                sources:
                    type: array
                    items:
                        $ref: '#/components/schemas/Source'
                    description: |-
                        Of each of `regions`, in that order, then of the region of the definition and of each of `summary_regions` if it is none
                         of these: the newest revision of it that is shown, and how old the copy is.
                summary_regions:
                    type: array
                    items:
                        type: string
                    description: The other regions that send a summary of the service. The numbers above count nothing of it.
            description: ServiceSummary is one row of a list of services.
        SetRegionCostRequest:
            type: object
            properties:
                region:
                    type: string
                    description: Name or id of a peer.
                cost:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: 'From 0 to 10 s; absent: as measured.'
        SetRegionCostResponse:
            type: object
            properties:
                costs:
                    type: array
                    items:
                        $ref: '#/components/schemas/RegionCost'
                    description: Every cost that is set, by region.
        Source:
            type: object
            properties:
                region:
                    type: string
                    description: The region that owns it.
                revision:
                    type: string
                    description: |-
                        The revision of that region at which it, or a check or status of it, last changed. Of records with one home it is
                         the ETag, and what `expect_revision` and `to_revision` mean.
                age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: |-
                        How long ago the region that answers last knew that its copy was not behind. Of what it owns itself that is the age
                         of the answer: 0s of a linearizable read and of a write, else since its node last knew that it was not behind. Absent
                         where nobody knows it, and in watches for what the region that answers owns.
                incarnation:
                    type: string
                    description: |-
                        The incarnation of that region which `revision` is of: with it the position is one of a single history. 0 where
                         it is not known: of records that an earlier version took over, and of a region that exchanges nothing.
            description: |-
                Source says where something that an answer shows was written, and how old this region's copy of it is. Over HTTP the
                 headers X-Supercluster-Source-Region, -Source-Revision, -Source-Incarnation and -Source-Age say it of the one region of
                 those shown whose copy is the oldest, and X-Supercluster-Sources how many regions are shown.
        SourcePosition:
            type: object
            properties:
                region:
                    type: string
                    description: The region that owns it.
                revision:
                    type: string
                    description: |-
                        Whatever that region wrote up to this revision of it, in the kinds that the watch shows and as far as it is shown here,
                         was sent or was there when the watch began. 0 while that is not known: before the first records of a region are all
                         here, and while they are gone through because a selector, link or placement changed here.
                age:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long ago this region last knew that its copy was not behind. Absent where that is not known.
                incarnation:
                    type: string
                    description: The incarnation of that region which `revision` is of.
                channels:
                    type: array
                    items:
                        $ref: '#/components/schemas/ChannelPosition'
                    description: The channels by which it comes, of the classes that the watch shows.
            description: SourcePosition says how far a watch has come with what one other region owns, and how old that is.
        Error:
            type: object
            required: [kind, message]
            properties:
                kind:
                    type: string
                    description: One word of the list in docs/reference/errors.md. Programs decide by it.
                message:
                    type: string
                    description: What is wrong, for people.
                field:
                    type: string
                    description: The request field that is wrong.
                hint:
                    type: string
                    description: What to do about it.
                revision:
                    type: string
                    description: The oldest kept revision (compacted), the newest (future-revision), the current one (conflict) or the one to resume from (slow-consumer).
                request_id:
                    type: string
                    description: The id of the request, as in the X-Request-Id header and the server's log.
                retry_after_seconds:
                    type: integer
                    description: How long to wait before a retry.
            description: Error is the body of every answer that is not a success.
        Superseded:
            type: object
            properties:
                region:
                    type: string
                    description: The former home.
                kept:
                    $ref: '#/components/schemas/Resource'
                current:
                    allOf:
                        - $ref: '#/components/schemas/Resource'
                    description: Absent if there is none of the name.
            description: Superseded is a record of a former home beside the one that counts.
        TLSCertificate:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                chain:
                    type: string
                    description: 'The certificates in PEM: that of the server first, then those of the authorities between it and a root.'
                key:
                    type: string
                    description: The private key in PEM, without a passphrase. No answer has it. Left out it stays as it is.
                names:
                    type: array
                    items:
                        type: string
                    description: The names that the certificate is for, and when it ends. Answers only.
                expires:
                    type: string
                    format: date-time
                sealed:
                    allOf:
                        - $ref: '#/components/schemas/SealedKey'
                    description: The key as the region stores it. No answer has it.
                meta:
                    $ref: '#/components/schemas/Meta'
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: Where it was written and how old this copy is. Answers only.
            description: TLSCertificate is a certificate with its private key, for the gateways of its namespace that name it. It never leaves its region.
        Target:
            type: object
            properties:
                kind:
                    type: integer
                    format: enum
                name:
                    type: string
                    description: The name; empty for a namespace or a tenant.
                gateway:
                    type: string
                    description: The gateway of a listener; else empty.
            description: Target is what a traffic policy is for, in the namespace of the policy.
        Telemetry:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                target:
                    $ref: '#/components/schemas/Target'
                access_log:
                    $ref: '#/components/schemas/AccessLog'
                tracing:
                    $ref: '#/components/schemas/Tracing'
                locked:
                    type: array
                    items:
                        type: string
                    description: Fields that no policy of a more special target overrides.
                meta:
                    $ref: '#/components/schemas/Meta'
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: Where it was written and how old this copy is. Answers only.
                rollout:
                    allOf:
                        - $ref: '#/components/schemas/Rollout'
                    description: 'Gives a new version to a share of the proxies first; absent: to all at once.'
            description: |-
                Telemetry says what proxies write of requests and connections, and which requests they trace. Both stand in listeners, so a policy is for the
                 tenant, the namespace, a gateway or a listener. One for a service or a route has only `tracing.percent`, and an empty `access_log` or
                 `tracing`, which takes away what the listener does.
        Tenant:
            type: object
            properties:
                name:
                    type: string
                    description: 'The name: a DNS label of at most 63 bytes.'
                description:
                    type: string
                    description: Free text for people.
                uid:
                    type: string
                    description: The 16-byte id that wire, feed and backup carry, in hex. Set by the server.
                id:
                    type: integer
                    description: The local numeric id, never reused. Set by the server.
                    format: uint32
                meta:
                    $ref: '#/components/schemas/Meta'
            description: 'Tenant is the unit of isolation: its names, quotas and policies are its own.'
        Term:
            type: object
            properties:
                namespace:
                    type: string
                kind:
                    type: string
                    description: service, instance, check, check-status, route, config, summary, or the number of another kind.
                name:
                    type: string
                    description: A prefix of the name, or with `exact` the whole.
                exact:
                    type: boolean
            description: Term names records of a selector; empty fields name all.
        Timeouts:
            type: object
            properties:
                total:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: From the end of the request to the end of the answer.
                idle:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Without a byte in either direction.
                try:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: For each attempt, when a request is tried again.
            description: |-
                Timeouts bound a request. What is absent has no limit, but for the hour of silence of an edge; 0s takes a limit of a wider
                 policy away.
        Tracing:
            type: object
            properties:
                service:
                    type: string
                    description: A service of the namespace that takes spans as OTLP over gRPC.
                port:
                    type: string
                    description: The named port; empty is the default port.
                percent:
                    type: number
                    description: The share of the other requests, in percent; absent is all.
                    format: double
            description: Tracing sends spans of requests to a collector. A request that comes with a `traceparent` goes on in its trace, and is traced if that says so.
        Traffic:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                    description: That of the service, the route or the proxy.
                port:
                    type: string
                    description: 'Of a service: the named port that the requests go to, empty for the default one.'
                proxies:
                    type: integer
                    description: How many proxies reported it.
                    format: uint32
                requests_per_second:
                    type: number
                    format: double
                error_percent:
                    type: number
                    description: The share that was answered with a status of 500 to 599, by the service or by the proxy in its place.
                    format: double
                p50:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: Half of the answers came within p50, 99 of 100 within p99; absent without an answer.
                p99:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                active_requests:
                    type: string
                    description: Absent for a route, of which Envoy does not count them.
                connections:
                    type: string
                healthy_backends:
                    type: integer
                    description: 'Of a service: instances that may get requests, and the most that any proxy leaves out for some seconds because they failed.'
                    format: uint32
                ejected_backends:
                    type: integer
                    format: uint32
                answers:
                    type: array
                    items:
                        type: number
                        format: double
                    description: Answers a second with a status of 100 to 199, 200 to 299, and so on.
                times:
                    type: array
                    items:
                        type: number
                        format: double
                    description: |-
                        Answers a second by the time they took: within 0.5 ms, above that within 1 ms, then 2, 5, 10, 20, 50, 100, 200 and 500 ms, 1, 2, 5,
                         10 and 30 s, and above.
            description: Traffic is what Envoys handle for a service or a route, or one of them for all.
        TrafficChange:
            type: object
            properties:
                role:
                    type: string
                    description: '`edge`, `sidecar` or `grpc`.'
                tenant:
                    type: string
                    description: That of the clients.
                namespace:
                    type: string
                gateway:
                    type: string
                    description: The gateway that they are; empty if they are none.
                clients:
                    type: integer
                    format: uint32
                kind:
                    type: string
                    description: 'What changes: `routes` (of hosts), `service`, `listener` or `certificate`.'
                names:
                    type: array
                    items:
                        type: string
                    description: The names of the first 20.
                more:
                    type: integer
                    description: How many there are besides.
                    format: uint32
            description: TrafficChange is that something changes for clients of a kind.
        TrafficRejection:
            type: object
            properties:
                proxy:
                    type: string
                node:
                    type: string
                    description: The server that it is connected to.
                type:
                    type: string
                    description: 'The type of the resource: cluster, endpoint, listener, route, host or secret.'
                resource:
                    type: string
                    description: The name of the resource in the client.
                reason:
                    type: string
                    description: What the client says.
                time:
                    type: string
                    format: date-time
                held_back:
                    type: boolean
                    description: 'No client took the newest version of the resource, so it is held back: clients that ask get the last one that a client acknowledged.'
                record:
                    type: string
                    description: 'Of what is held back, the record that it probably comes from, as `route shop`: of all that shape it the one that was written last.'
            description: TrafficRejection is that a client rejects something that a record affects.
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
                    description: The other policies of the kind for the same target, which were written in other regions at the same time.
                clients:
                    type: integer
                    description: Connected proxies and gRPC clients whose configuration it affects.
                    format: uint32
                applied:
                    type: integer
                    description: Those that acknowledged the newest version of all that it affects.
                    format: uint32
                rejections:
                    type: array
                    items:
                        $ref: '#/components/schemas/TrafficRejection'
                    description: At most 20 of each node.
                warnings:
                    type: array
                    items:
                        type: string
                    description: What is probably not meant, and what gRPC clients ignore, as on writing it.
                rollout:
                    type: string
                    description: 'Of a policy that is rolling out or was rolled back: the step, or the reason.'
            description: TrafficStatus is what became of a route, a gateway, a certificate, a traffic policy or the definition of a service.
        Transform:
            type: object
            properties:
                tenant:
                    type: string
                namespace:
                    type: string
                name:
                    type: string
                target:
                    $ref: '#/components/schemas/Target'
                request:
                    $ref: '#/components/schemas/MessageChange'
                response:
                    $ref: '#/components/schemas/MessageChange'
                cors:
                    $ref: '#/components/schemas/Cors'
                compress:
                    $ref: '#/components/schemas/Compress'
                lua:
                    type: string
                    description: A script with the functions `envoy_on_request(handle)` and `envoy_on_response(handle)`, or one of them; at most 16 KiB.
                ext_proc:
                    $ref: '#/components/schemas/ExtProc'
                locked:
                    type: array
                    items:
                        type: string
                    description: Fields that no policy of a more special target overrides.
                meta:
                    $ref: '#/components/schemas/Meta'
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: Where it was written and how old this copy is. Answers only.
                rollout:
                    allOf:
                        - $ref: '#/components/schemas/Rollout'
                    description: 'Gives a new version to a share of the proxies first; absent: to all at once.'
            description: |-
                Transform changes requests and responses. A request passes `request.body`, `lua`, `ext_proc` and `request.headers` in this order, its
                 response the same steps of `response` backwards, then `cors` and `compress`. An empty part, `{}`, takes away what a policy of a more
                 general target says there.
        TxnOp:
            type: object
            properties:
                put:
                    $ref: '#/components/schemas/TxnOp_Put'
                get:
                    $ref: '#/components/schemas/TxnOp_Get'
                delete:
                    $ref: '#/components/schemas/TxnOp_Delete'
            description: TxnOp is one operation of a transaction.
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
                    description: Run when every comparison holds.
                else:
                    type: array
                    items:
                        $ref: '#/components/schemas/TxnOp'
                    description: Run otherwise.
                options:
                    $ref: '#/components/schemas/WriteOptions'
        TxnResponse:
            type: object
            properties:
                header:
                    $ref: '#/components/schemas/WriteHeader'
                succeeded:
                    type: boolean
                    description: True when the comparisons held and `then` ran.
                results:
                    type: array
                    items:
                        $ref: '#/components/schemas/TxnResult'
                warnings:
                    type: array
                    items:
                        type: string
                    description: As of PutConfigResponse.
        TxnResult:
            type: object
            properties:
                config:
                    allOf:
                        - $ref: '#/components/schemas/Config'
                    description: 'Put and Get: the entry. Get of a missing entry: not set.'
                deleted:
                    type: string
                    description: 'Delete: how many were removed.'
            description: TxnResult is the answer of one operation.
        UDPProbe:
            type: object
            properties:
                send:
                    type: string
                    description: The content as text. Without content an empty datagram is sent.
                send_hex:
                    type: string
                    description: The content in hex, instead of `send`.
                expect:
                    type: string
                    description: 'What the answer must begin with; empty: any answer will do.'
                one_way:
                    type: boolean
                    description: 'For servers that never answer: silence is passing, and only an error is critical, such as a port that nobody listens on.'
            description: UDPProbe is the datagram of a UDP check, and the answer that it wants.
        UnfenceRequest:
            type: object
            properties: {}
        UnfenceResponse:
            type: object
            properties:
                incarnation:
                    type: string
        VerifyRequest:
            type: object
            properties:
                timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long to wait until a channel stands where its source does.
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
                namespace:
                    type: string
                name:
                    type: string
                target:
                    $ref: '#/components/schemas/Target'
                mode:
                    type: integer
                    format: enum
                paranoia:
                    type: integer
                    description: How much is suspect, 1 to 4; 0 is 1. Each level refuses more attacks and more of what is none.
                    format: uint32
                threshold:
                    type: integer
                    description: The sum of points from which a request is refused; 0 is 5. A match of a critical rule has 5, of an error 4, a warning 3, a notice 2.
                    format: uint32
                rules:
                    type: array
                    items:
                        $ref: '#/components/schemas/WafRule'
                    description: Rules of one's own. Those of more general policies hold too.
                exceptions:
                    type: array
                    items:
                        $ref: '#/components/schemas/WafException'
                    description: What does not count. Those of more general policies hold too.
                rule_sets:
                    type: array
                    items:
                        type: string
                    description: Names of the files with directives that the program was started with.
                service:
                    type: string
                    description: 'The program as a service of the tenant: `NAME` is in its namespace `default`, `NAME.NAMESPACE` in another one; empty is `waf`.'
                timeout:
                    pattern: ^-?(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                    description: How long it may take for a request, 10 ms to 1 min; absent is 1 s.
                on_error:
                    type: integer
                    description: What happens when it does not answer.
                    format: enum
                locked:
                    type: array
                    items:
                        type: string
                    description: Fields that no policy of a more special target overrides.
                meta:
                    $ref: '#/components/schemas/Meta'
                source:
                    allOf:
                        - $ref: '#/components/schemas/Source'
                    description: Where it was written and how old this copy is. Answers only.
                max_body:
                    type: integer
                    description: The largest body in bytes, up to 1 MiB; 0 is 64 KiB. Larger ones are refused with 413.
                    format: uint32
                methods:
                    type: array
                    items:
                        type: string
                    description: Methods that are allowed; empty is GET, HEAD, POST, PUT, PATCH, DELETE and OPTIONS.
                rollout:
                    allOf:
                        - $ref: '#/components/schemas/Rollout'
                    description: 'Gives a new version to a share of the proxies first; absent: to all at once.'
            description: Waf has a firewall look at requests before services get them. `supercluster waf` is the program that does it.
        WafException:
            type: object
            properties:
                rule:
                    type: integer
                    description: The number of a rule, own ones included.
                    format: uint32
                tag:
                    type: string
                    description: A tag of rules, such as `attack-sqli`.
                path:
                    type: string
                    description: The path and what is below it; empty is all.
                arg:
                    type: string
                    description: 'The argument that is left out; empty: the rules do not look at all.'
            description: 'WafException takes something away from what counts: a rule or all with a tag, for some paths, for one argument.'
        WafRule:
            type: object
            properties:
                id:
                    type: integer
                    description: Unique in its policy.
                    format: uint32
                pattern:
                    type: string
                    description: An RE2 expression that is searched for.
                in:
                    type: string
                    description: 'Where: `args` (default), `path`, `headers`, `cookies` or `body`; `arg:NAME`, `header:NAME` or `cookie:NAME` is one of them.'
                severity:
                    type: integer
                    format: enum
                action:
                    type: integer
                    format: enum
            description: WafRule is a rule of one's own.
        WatchResourcesResponse:
            type: object
            properties:
                events:
                    type: array
                    items:
                        $ref: '#/components/schemas/Event'
                    description: All events of one revision come in one message.
                revision:
                    type: string
                    description: Every event up to this revision has been sent; resume from the next.
                progress:
                    type: boolean
                    description: 'True for a progress mark: no events, only where the watch is, here and in other regions.'
                time:
                    type: string
                    format: date-time
                incarnation:
                    type: string
                    description: The incarnation of the region that `revision` is of; goes into `from_incarnation`.
                sources:
                    type: array
                    items:
                        $ref: '#/components/schemas/SourcePosition'
            description: WatchResourcesResponse has the fields of WatchResponse.
        WatchResponse:
            type: object
            properties:
                events:
                    type: array
                    items:
                        $ref: '#/components/schemas/Event'
                    description: All events of one revision come in one message.
                revision:
                    type: string
                    description: Every event up to this revision has been sent; resume from the next.
                progress:
                    type: boolean
                    description: 'True for a progress mark: no events, only where the watch is, here and in other regions.'
                time:
                    type: string
                    format: date-time
                incarnation:
                    type: string
                    description: The incarnation of the region that `revision` is of; goes into `from_incarnation`. 0 while it exchanges nothing.
                sources:
                    type: array
                    items:
                        $ref: '#/components/schemas/SourcePosition'
                    description: |-
                        Of a progress mark: the other regions whose records the watch shows, by name, and how far it has come with each. Empty
                         where there are none, and while the watch has not sent yet what this node knows.
        WriteHeader:
            type: object
            properties:
                revision:
                    type: string
                    description: The revision the write got; it can be read from there on.
                duplicate:
                    type: boolean
                    description: True when a request id was recognised and nothing ran again.
                region:
                    type: string
                    description: 'The region that applied the write: the home of what it is about. `revision` is of that region.'
                session_token:
                    type: string
                    description: 'Stands for `revision` of `region`: a read in any region that names it shows the write.'
                forwarded:
                    type: boolean
                    description: True when the region that was asked handed the write to `region`.
                incarnation:
                    type: string
                    description: The incarnation of `region` that `revision` is of. 0 while it exchanges nothing with others.
            description: WriteHeader answers a write.
        WriteOptions:
            type: object
            properties:
                request_id:
                    type: string
                    description: 'Makes retries safe: a write with an id that was applied before answers as it did then. At most 64 bytes.'
                seen_revision:
                    type: string
                    description: The highest revision the client had seen when it first sent this request id.
                message:
                    type: string
                    description: Why, for people and the audit; at most 1,024 bytes.
            description: WriteOptions go with every write.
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
                    description: 'Instances that serve: passing or warning, and not draining.'
                    format: uint32
                weight:
                    type: string
                    description: The sum of the weights of those that serve.
tags:
    - name: AdoptionService
      description: AdoptionService gives names to a new home together with their records.
    - name: BackupService
      description: BackupService reports on backup schedules. They are written by ResourceService, as kind `backup-schedule`.
    - name: ClusterService
      description: ClusterService tells how the region is.
    - name: ConfigService
      description: ConfigService holds config entries. In every request an empty tenant or namespace means `default`.
    - name: FederationService
      description: FederationService shows and changes what this region exchanges with others.
    - name: FirewallService
      description: FirewallService has what firewalls found.
    - name: MemberService
      description: |-
        MemberService changes the members of the region. A call returns when the change is recorded; the leader carries it out, and
         ClusterService.ListMembers shows how far it is. Every call may be repeated.
    - name: ProxyService
      description: ProxyService shows the xDS clients and makes their bootstraps.
    - name: RegistryService
      description: |-
        RegistryService holds services, their instances and the routes to them.
         In every request an empty tenant or namespace means `default`.
    - name: ResourceService
      description: |-
        ResourceService puts, reads, lists and deletes records of any kind that users write, shows their history and brings back
         what they were. `kind` is `service`, `route`, `config`, `schema`, `gateway`, `certificate`, `fault`, `resilience`, `transform`, `telemetry`, `waf`, `limit`, `access`, `consumer`, `tenant`, `namespace` or `placement`. In every request an empty tenant or
         namespace means `default`; a tenant is in neither, a namespace only in a tenant. The name of a placement is its prefix, that of a whole
         namespace `/`. `backup-schedule` is a kind in no tenant. Revisions of tenants, namespaces, placements and backup schedules are those of shard 0 (system).
    - name: RolloutService
      description: RolloutService shows and controls rollouts. One begins when a policy with `rollout` is written, and runs in the home of the policy.
    - name: TenantService
      description: TenantService administers tenants and their namespaces.
    - name: WatchService
      description: WatchService streams changes in the order of their revisions.
