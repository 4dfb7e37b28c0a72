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
