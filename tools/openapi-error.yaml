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
