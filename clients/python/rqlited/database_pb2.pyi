from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Failure(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OUTCOME_UNKNOWN: _ClassVar[Failure]
    NOT_EXECUTED: _ClassVar[Failure]
    REJECTED: _ClassVar[Failure]
    CONFLICT: _ClassVar[Failure]
    LOCKED: _ClassVar[Failure]
    ROLLED_BACK: _ClassVar[Failure]
    EXECUTED: _ClassVar[Failure]

class Level(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    WEAK: _ClassVar[Level]
    NONE: _ClassVar[Level]
    LINEARIZABLE: _ClassVar[Level]
    STRONG: _ClassVar[Level]
    AUTO: _ClassVar[Level]
OUTCOME_UNKNOWN: Failure
NOT_EXECUTED: Failure
REJECTED: Failure
CONFLICT: Failure
LOCKED: Failure
ROLLED_BACK: Failure
EXECUTED: Failure
WEAK: Level
NONE: Level
LINEARIZABLE: Level
STRONG: Level
AUTO: Level

class Value(_message.Message):
    __slots__ = ("integer", "real", "text", "blob", "raw_text")
    INTEGER_FIELD_NUMBER: _ClassVar[int]
    REAL_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    BLOB_FIELD_NUMBER: _ClassVar[int]
    RAW_TEXT_FIELD_NUMBER: _ClassVar[int]
    integer: int
    real: float
    text: str
    blob: bytes
    raw_text: bytes
    def __init__(self, integer: _Optional[int] = ..., real: _Optional[float] = ..., text: _Optional[str] = ..., blob: _Optional[bytes] = ..., raw_text: _Optional[bytes] = ...) -> None: ...

class Statement(_message.Message):
    __slots__ = ("sql", "parameters", "named_parameters")
    class NamedParametersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: Value
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[Value, _Mapping]] = ...) -> None: ...
    SQL_FIELD_NUMBER: _ClassVar[int]
    PARAMETERS_FIELD_NUMBER: _ClassVar[int]
    NAMED_PARAMETERS_FIELD_NUMBER: _ClassVar[int]
    sql: str
    parameters: _containers.RepeatedCompositeFieldContainer[Value]
    named_parameters: _containers.MessageMap[str, Value]
    def __init__(self, sql: _Optional[str] = ..., parameters: _Optional[_Iterable[_Union[Value, _Mapping]]] = ..., named_parameters: _Optional[_Mapping[str, Value]] = ...) -> None: ...

class Session(_message.Message):
    __slots__ = ("transaction", "settings")
    TRANSACTION_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    transaction: str
    settings: str
    def __init__(self, transaction: _Optional[str] = ..., settings: _Optional[str] = ...) -> None: ...

class Request(_message.Message):
    __slots__ = ("statements", "atomic", "session", "begin", "idempotency_key", "level", "freshness_ms", "freshness_strict", "db_timeout_ms", "busy_timeout_ms", "packed", "tag")
    STATEMENTS_FIELD_NUMBER: _ClassVar[int]
    ATOMIC_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    FRESHNESS_MS_FIELD_NUMBER: _ClassVar[int]
    FRESHNESS_STRICT_FIELD_NUMBER: _ClassVar[int]
    DB_TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    BUSY_TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    PACKED_FIELD_NUMBER: _ClassVar[int]
    TAG_FIELD_NUMBER: _ClassVar[int]
    statements: _containers.RepeatedCompositeFieldContainer[Statement]
    atomic: bool
    session: Session
    begin: bool
    idempotency_key: str
    level: Level
    freshness_ms: int
    freshness_strict: bool
    db_timeout_ms: int
    busy_timeout_ms: int
    packed: bool
    tag: str
    def __init__(self, statements: _Optional[_Iterable[_Union[Statement, _Mapping]]] = ..., atomic: _Optional[bool] = ..., session: _Optional[_Union[Session, _Mapping]] = ..., begin: _Optional[bool] = ..., idempotency_key: _Optional[str] = ..., level: _Optional[_Union[Level, str]] = ..., freshness_ms: _Optional[int] = ..., freshness_strict: _Optional[bool] = ..., db_timeout_ms: _Optional[int] = ..., busy_timeout_ms: _Optional[int] = ..., packed: _Optional[bool] = ..., tag: _Optional[str] = ...) -> None: ...

class RunRequest(_message.Message):
    __slots__ = ("statements", "atomic", "state", "settings", "connection_id", "level", "freshness_ms", "freshness_strict", "db_timeout_ms", "busy_timeout_ms", "packed", "serial", "retry", "concurrent", "binding", "dollar_numbers", "transaction_temp", "abort", "detach", "close", "describe", "query_only", "deferred_writes", "heartbeat", "replay", "never_replays", "schema_version", "time_ns", "seed", "functions", "calls", "keep_snapshot", "snapshot_index", "needs_lease", "ordered_rowids", "many_parameters", "like_skips_blobs", "like_pattern_limit", "trigger_depth_limit", "discarded_changes", "changed_since", "column_origins", "random_key", "ignores_time_zone")
    class Binding(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        LENIENT: _ClassVar[RunRequest.Binding]
        COMPLETE: _ClassVar[RunRequest.Binding]
        EXACT: _ClassVar[RunRequest.Binding]
    LENIENT: RunRequest.Binding
    COMPLETE: RunRequest.Binding
    EXACT: RunRequest.Binding
    STATEMENTS_FIELD_NUMBER: _ClassVar[int]
    ATOMIC_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    CONNECTION_ID_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    FRESHNESS_MS_FIELD_NUMBER: _ClassVar[int]
    FRESHNESS_STRICT_FIELD_NUMBER: _ClassVar[int]
    DB_TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    BUSY_TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    PACKED_FIELD_NUMBER: _ClassVar[int]
    SERIAL_FIELD_NUMBER: _ClassVar[int]
    RETRY_FIELD_NUMBER: _ClassVar[int]
    CONCURRENT_FIELD_NUMBER: _ClassVar[int]
    BINDING_FIELD_NUMBER: _ClassVar[int]
    DOLLAR_NUMBERS_FIELD_NUMBER: _ClassVar[int]
    TRANSACTION_TEMP_FIELD_NUMBER: _ClassVar[int]
    ABORT_FIELD_NUMBER: _ClassVar[int]
    DETACH_FIELD_NUMBER: _ClassVar[int]
    CLOSE_FIELD_NUMBER: _ClassVar[int]
    DESCRIBE_FIELD_NUMBER: _ClassVar[int]
    QUERY_ONLY_FIELD_NUMBER: _ClassVar[int]
    DEFERRED_WRITES_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    REPLAY_FIELD_NUMBER: _ClassVar[int]
    NEVER_REPLAYS_FIELD_NUMBER: _ClassVar[int]
    SCHEMA_VERSION_FIELD_NUMBER: _ClassVar[int]
    TIME_NS_FIELD_NUMBER: _ClassVar[int]
    SEED_FIELD_NUMBER: _ClassVar[int]
    FUNCTIONS_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    KEEP_SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_INDEX_FIELD_NUMBER: _ClassVar[int]
    NEEDS_LEASE_FIELD_NUMBER: _ClassVar[int]
    ORDERED_ROWIDS_FIELD_NUMBER: _ClassVar[int]
    MANY_PARAMETERS_FIELD_NUMBER: _ClassVar[int]
    LIKE_SKIPS_BLOBS_FIELD_NUMBER: _ClassVar[int]
    LIKE_PATTERN_LIMIT_FIELD_NUMBER: _ClassVar[int]
    TRIGGER_DEPTH_LIMIT_FIELD_NUMBER: _ClassVar[int]
    DISCARDED_CHANGES_FIELD_NUMBER: _ClassVar[int]
    CHANGED_SINCE_FIELD_NUMBER: _ClassVar[int]
    COLUMN_ORIGINS_FIELD_NUMBER: _ClassVar[int]
    RANDOM_KEY_FIELD_NUMBER: _ClassVar[int]
    IGNORES_TIME_ZONE_FIELD_NUMBER: _ClassVar[int]
    statements: _containers.RepeatedCompositeFieldContainer[Statement]
    atomic: bool
    state: bytes
    settings: str
    connection_id: str
    level: Level
    freshness_ms: int
    freshness_strict: bool
    db_timeout_ms: int
    busy_timeout_ms: int
    packed: bool
    serial: int
    retry: bool
    concurrent: bool
    binding: RunRequest.Binding
    dollar_numbers: bool
    transaction_temp: bool
    abort: bool
    detach: bool
    close: bool
    describe: bool
    query_only: bool
    deferred_writes: bool
    heartbeat: bool
    replay: bool
    never_replays: bool
    schema_version: int
    time_ns: int
    seed: int
    functions: _containers.RepeatedScalarFieldContainer[str]
    calls: _containers.RepeatedCompositeFieldContainer[Call]
    keep_snapshot: bool
    snapshot_index: int
    needs_lease: bool
    ordered_rowids: bool
    many_parameters: bool
    like_skips_blobs: bool
    like_pattern_limit: int
    trigger_depth_limit: int
    discarded_changes: int
    changed_since: int
    column_origins: bool
    random_key: bytes
    ignores_time_zone: bool
    def __init__(self, statements: _Optional[_Iterable[_Union[Statement, _Mapping]]] = ..., atomic: _Optional[bool] = ..., state: _Optional[bytes] = ..., settings: _Optional[str] = ..., connection_id: _Optional[str] = ..., level: _Optional[_Union[Level, str]] = ..., freshness_ms: _Optional[int] = ..., freshness_strict: _Optional[bool] = ..., db_timeout_ms: _Optional[int] = ..., busy_timeout_ms: _Optional[int] = ..., packed: _Optional[bool] = ..., serial: _Optional[int] = ..., retry: _Optional[bool] = ..., concurrent: _Optional[bool] = ..., binding: _Optional[_Union[RunRequest.Binding, str]] = ..., dollar_numbers: _Optional[bool] = ..., transaction_temp: _Optional[bool] = ..., abort: _Optional[bool] = ..., detach: _Optional[bool] = ..., close: _Optional[bool] = ..., describe: _Optional[bool] = ..., query_only: _Optional[bool] = ..., deferred_writes: _Optional[bool] = ..., heartbeat: _Optional[bool] = ..., replay: _Optional[bool] = ..., never_replays: _Optional[bool] = ..., schema_version: _Optional[int] = ..., time_ns: _Optional[int] = ..., seed: _Optional[int] = ..., functions: _Optional[_Iterable[str]] = ..., calls: _Optional[_Iterable[_Union[Call, _Mapping]]] = ..., keep_snapshot: _Optional[bool] = ..., snapshot_index: _Optional[int] = ..., needs_lease: _Optional[bool] = ..., ordered_rowids: _Optional[bool] = ..., many_parameters: _Optional[bool] = ..., like_skips_blobs: _Optional[bool] = ..., like_pattern_limit: _Optional[int] = ..., trigger_depth_limit: _Optional[int] = ..., discarded_changes: _Optional[int] = ..., changed_since: _Optional[int] = ..., column_origins: _Optional[bool] = ..., random_key: _Optional[bytes] = ..., ignores_time_zone: _Optional[bool] = ...) -> None: ...

class Invocation(_message.Message):
    __slots__ = ("function", "arguments")
    FUNCTION_FIELD_NUMBER: _ClassVar[int]
    ARGUMENTS_FIELD_NUMBER: _ClassVar[int]
    function: str
    arguments: _containers.RepeatedCompositeFieldContainer[Value]
    def __init__(self, function: _Optional[str] = ..., arguments: _Optional[_Iterable[_Union[Value, _Mapping]]] = ...) -> None: ...

class Call(_message.Message):
    __slots__ = ("invocation", "result", "error")
    INVOCATION_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    invocation: bytes
    result: Value
    error: str
    def __init__(self, invocation: _Optional[bytes] = ..., result: _Optional[_Union[Value, _Mapping]] = ..., error: _Optional[str] = ...) -> None: ...

class Connection(_message.Message):
    __slots__ = ("state", "autocommit", "last_insert_rowid", "changes", "total_changes", "read_only", "has_temp", "temp_lost", "final", "read_index", "write_index", "may_defer")
    STATE_FIELD_NUMBER: _ClassVar[int]
    AUTOCOMMIT_FIELD_NUMBER: _ClassVar[int]
    LAST_INSERT_ROWID_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    TOTAL_CHANGES_FIELD_NUMBER: _ClassVar[int]
    READ_ONLY_FIELD_NUMBER: _ClassVar[int]
    HAS_TEMP_FIELD_NUMBER: _ClassVar[int]
    TEMP_LOST_FIELD_NUMBER: _ClassVar[int]
    FINAL_FIELD_NUMBER: _ClassVar[int]
    READ_INDEX_FIELD_NUMBER: _ClassVar[int]
    WRITE_INDEX_FIELD_NUMBER: _ClassVar[int]
    MAY_DEFER_FIELD_NUMBER: _ClassVar[int]
    state: bytes
    autocommit: bool
    last_insert_rowid: int
    changes: int
    total_changes: int
    read_only: bool
    has_temp: bool
    temp_lost: bool
    final: bool
    read_index: int
    write_index: int
    may_defer: bool
    def __init__(self, state: _Optional[bytes] = ..., autocommit: _Optional[bool] = ..., last_insert_rowid: _Optional[int] = ..., changes: _Optional[int] = ..., total_changes: _Optional[int] = ..., read_only: _Optional[bool] = ..., has_temp: _Optional[bool] = ..., temp_lost: _Optional[bool] = ..., final: _Optional[bool] = ..., read_index: _Optional[int] = ..., write_index: _Optional[int] = ..., may_defer: _Optional[bool] = ...) -> None: ...

class Description(_message.Message):
    __slots__ = ("parameters", "read_only", "tables")
    class Tables(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        UNCHECKED: _ClassVar[Description.Tables]
        UNCHANGED: _ClassVar[Description.Tables]
        MAY_HAVE_CHANGED: _ClassVar[Description.Tables]
    UNCHECKED: Description.Tables
    UNCHANGED: Description.Tables
    MAY_HAVE_CHANGED: Description.Tables
    PARAMETERS_FIELD_NUMBER: _ClassVar[int]
    READ_ONLY_FIELD_NUMBER: _ClassVar[int]
    TABLES_FIELD_NUMBER: _ClassVar[int]
    parameters: _containers.RepeatedScalarFieldContainer[str]
    read_only: bool
    tables: Description.Tables
    def __init__(self, parameters: _Optional[_Iterable[str]] = ..., read_only: _Optional[bool] = ..., tables: _Optional[_Union[Description.Tables, str]] = ...) -> None: ...

class Response(_message.Message):
    __slots__ = ("results", "session", "connection", "description", "stateless", "misses")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    CONNECTION_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    STATELESS_FIELD_NUMBER: _ClassVar[int]
    MISSES_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[Result]
    session: Session
    connection: Connection
    description: Description
    stateless: bool
    misses: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, results: _Optional[_Iterable[_Union[Result, _Mapping]]] = ..., session: _Optional[_Union[Session, _Mapping]] = ..., connection: _Optional[_Union[Connection, _Mapping]] = ..., description: _Optional[_Union[Description, _Mapping]] = ..., stateless: _Optional[bool] = ..., misses: _Optional[_Iterable[bytes]] = ...) -> None: ...

class Result(_message.Message):
    __slots__ = ("statement", "columns", "rows", "packed_rows", "last_insert_id", "rows_affected", "error")
    STATEMENT_FIELD_NUMBER: _ClassVar[int]
    COLUMNS_FIELD_NUMBER: _ClassVar[int]
    ROWS_FIELD_NUMBER: _ClassVar[int]
    PACKED_ROWS_FIELD_NUMBER: _ClassVar[int]
    LAST_INSERT_ID_FIELD_NUMBER: _ClassVar[int]
    ROWS_AFFECTED_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    statement: int
    columns: _containers.RepeatedCompositeFieldContainer[Column]
    rows: _containers.RepeatedCompositeFieldContainer[Row]
    packed_rows: PackedRows
    last_insert_id: int
    rows_affected: int
    error: Error
    def __init__(self, statement: _Optional[int] = ..., columns: _Optional[_Iterable[_Union[Column, _Mapping]]] = ..., rows: _Optional[_Iterable[_Union[Row, _Mapping]]] = ..., packed_rows: _Optional[_Union[PackedRows, _Mapping]] = ..., last_insert_id: _Optional[int] = ..., rows_affected: _Optional[int] = ..., error: _Optional[_Union[Error, _Mapping]] = ...) -> None: ...

class Column(_message.Message):
    __slots__ = ("name", "declared_type", "origin")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DECLARED_TYPE_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    name: str
    declared_type: str
    origin: ColumnOrigin
    def __init__(self, name: _Optional[str] = ..., declared_type: _Optional[str] = ..., origin: _Optional[_Union[ColumnOrigin, _Mapping]] = ...) -> None: ...

class ColumnOrigin(_message.Message):
    __slots__ = ("table", "column", "not_null", "auto_increment")
    TABLE_FIELD_NUMBER: _ClassVar[int]
    COLUMN_FIELD_NUMBER: _ClassVar[int]
    NOT_NULL_FIELD_NUMBER: _ClassVar[int]
    AUTO_INCREMENT_FIELD_NUMBER: _ClassVar[int]
    table: str
    column: str
    not_null: bool
    auto_increment: bool
    def __init__(self, table: _Optional[str] = ..., column: _Optional[str] = ..., not_null: _Optional[bool] = ..., auto_increment: _Optional[bool] = ...) -> None: ...

class Row(_message.Message):
    __slots__ = ("values",)
    VALUES_FIELD_NUMBER: _ClassVar[int]
    values: _containers.RepeatedCompositeFieldContainer[Value]
    def __init__(self, values: _Optional[_Iterable[_Union[Value, _Mapping]]] = ...) -> None: ...

class PackedRows(_message.Message):
    __slots__ = ("kinds", "integers", "reals", "texts", "blobs", "raw_texts")
    KINDS_FIELD_NUMBER: _ClassVar[int]
    INTEGERS_FIELD_NUMBER: _ClassVar[int]
    REALS_FIELD_NUMBER: _ClassVar[int]
    TEXTS_FIELD_NUMBER: _ClassVar[int]
    BLOBS_FIELD_NUMBER: _ClassVar[int]
    RAW_TEXTS_FIELD_NUMBER: _ClassVar[int]
    kinds: bytes
    integers: _containers.RepeatedScalarFieldContainer[int]
    reals: _containers.RepeatedScalarFieldContainer[float]
    texts: _containers.RepeatedScalarFieldContainer[str]
    blobs: _containers.RepeatedScalarFieldContainer[bytes]
    raw_texts: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, kinds: _Optional[bytes] = ..., integers: _Optional[_Iterable[int]] = ..., reals: _Optional[_Iterable[float]] = ..., texts: _Optional[_Iterable[str]] = ..., blobs: _Optional[_Iterable[bytes]] = ..., raw_texts: _Optional[_Iterable[bytes]] = ...) -> None: ...

class Error(_message.Message):
    __slots__ = ("sqlite_code", "message")
    SQLITE_CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    sqlite_code: int
    message: str
    def __init__(self, sqlite_code: _Optional[int] = ..., message: _Optional[str] = ...) -> None: ...

class ChangesRequest(_message.Message):
    __slots__ = ("since", "snapshot", "tables", "ddl", "cluster_id")
    SINCE_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    TABLES_FIELD_NUMBER: _ClassVar[int]
    DDL_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    since: int
    snapshot: bool
    tables: _containers.RepeatedScalarFieldContainer[str]
    ddl: bool
    cluster_id: int
    def __init__(self, since: _Optional[int] = ..., snapshot: _Optional[bool] = ..., tables: _Optional[_Iterable[str]] = ..., ddl: _Optional[bool] = ..., cluster_id: _Optional[int] = ...) -> None: ...

class ChangesResponse(_message.Message):
    __slots__ = ("changes", "position", "snapshot", "cluster_id")
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    changes: _containers.RepeatedCompositeFieldContainer[Change]
    position: int
    snapshot: bool
    cluster_id: int
    def __init__(self, changes: _Optional[_Iterable[_Union[Change, _Mapping]]] = ..., position: _Optional[int] = ..., snapshot: _Optional[bool] = ..., cluster_id: _Optional[int] = ...) -> None: ...

class Change(_message.Message):
    __slots__ = ("op", "table", "new_row_id", "old_row_id", "columns", "before", "after", "sql", "position", "time_ms", "legacy_alter_table", "foreign_keys")
    class Op(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        OP_UNSPECIFIED: _ClassVar[Change.Op]
        INSERT: _ClassVar[Change.Op]
        UPDATE: _ClassVar[Change.Op]
        DELETE: _ClassVar[Change.Op]
        DDL: _ClassVar[Change.Op]
        LOAD: _ClassVar[Change.Op]
    OP_UNSPECIFIED: Change.Op
    INSERT: Change.Op
    UPDATE: Change.Op
    DELETE: Change.Op
    DDL: Change.Op
    LOAD: Change.Op
    OP_FIELD_NUMBER: _ClassVar[int]
    TABLE_FIELD_NUMBER: _ClassVar[int]
    NEW_ROW_ID_FIELD_NUMBER: _ClassVar[int]
    OLD_ROW_ID_FIELD_NUMBER: _ClassVar[int]
    COLUMNS_FIELD_NUMBER: _ClassVar[int]
    BEFORE_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    SQL_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    LEGACY_ALTER_TABLE_FIELD_NUMBER: _ClassVar[int]
    FOREIGN_KEYS_FIELD_NUMBER: _ClassVar[int]
    op: Change.Op
    table: str
    new_row_id: int
    old_row_id: int
    columns: _containers.RepeatedScalarFieldContainer[str]
    before: _containers.RepeatedCompositeFieldContainer[Value]
    after: _containers.RepeatedCompositeFieldContainer[Value]
    sql: str
    position: int
    time_ms: int
    legacy_alter_table: bool
    foreign_keys: bool
    def __init__(self, op: _Optional[_Union[Change.Op, str]] = ..., table: _Optional[str] = ..., new_row_id: _Optional[int] = ..., old_row_id: _Optional[int] = ..., columns: _Optional[_Iterable[str]] = ..., before: _Optional[_Iterable[_Union[Value, _Mapping]]] = ..., after: _Optional[_Iterable[_Union[Value, _Mapping]]] = ..., sql: _Optional[str] = ..., position: _Optional[int] = ..., time_ms: _Optional[int] = ..., legacy_alter_table: _Optional[bool] = ..., foreign_keys: _Optional[bool] = ...) -> None: ...

class BackupRequest(_message.Message):
    __slots__ = ("format", "tables", "local")
    class Format(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        SQLITE: _ClassVar[BackupRequest.Format]
        SQLITE_DELETE: _ClassVar[BackupRequest.Format]
        SQLITE_VACUUM: _ClassVar[BackupRequest.Format]
        SQL: _ClassVar[BackupRequest.Format]
    SQLITE: BackupRequest.Format
    SQLITE_DELETE: BackupRequest.Format
    SQLITE_VACUUM: BackupRequest.Format
    SQL: BackupRequest.Format
    FORMAT_FIELD_NUMBER: _ClassVar[int]
    TABLES_FIELD_NUMBER: _ClassVar[int]
    LOCAL_FIELD_NUMBER: _ClassVar[int]
    format: BackupRequest.Format
    tables: _containers.RepeatedScalarFieldContainer[str]
    local: bool
    def __init__(self, format: _Optional[_Union[BackupRequest.Format, str]] = ..., tables: _Optional[_Iterable[str]] = ..., local: _Optional[bool] = ...) -> None: ...

class Chunk(_message.Message):
    __slots__ = ("data", "if_empty")
    DATA_FIELD_NUMBER: _ClassVar[int]
    IF_EMPTY_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    if_empty: bool
    def __init__(self, data: _Optional[bytes] = ..., if_empty: _Optional[bool] = ...) -> None: ...

class LoadResponse(_message.Message):
    __slots__ = ("warning",)
    WARNING_FIELD_NUMBER: _ClassVar[int]
    warning: str
    def __init__(self, warning: _Optional[str] = ...) -> None: ...

class ActivityRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ActivityResponse(_message.Message):
    __slots__ = ("activity", "warnings")
    ACTIVITY_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    activity: _containers.RepeatedCompositeFieldContainer[ActivityItem]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, activity: _Optional[_Iterable[_Union[ActivityItem, _Mapping]]] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class ActivityItem(_message.Message):
    __slots__ = ("id", "kind", "user", "sql", "elapsed_ms", "node", "state", "waiting_for", "transaction", "lease", "cancelled", "blocked_by")
    ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    SQL_FIELD_NUMBER: _ClassVar[int]
    ELAPSED_MS_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    WAITING_FOR_FIELD_NUMBER: _ClassVar[int]
    TRANSACTION_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_BY_FIELD_NUMBER: _ClassVar[int]
    id: str
    kind: str
    user: str
    sql: str
    elapsed_ms: int
    node: str
    state: str
    waiting_for: str
    transaction: str
    lease: bool
    cancelled: bool
    blocked_by: str
    def __init__(self, id: _Optional[str] = ..., kind: _Optional[str] = ..., user: _Optional[str] = ..., sql: _Optional[str] = ..., elapsed_ms: _Optional[int] = ..., node: _Optional[str] = ..., state: _Optional[str] = ..., waiting_for: _Optional[str] = ..., transaction: _Optional[str] = ..., lease: _Optional[bool] = ..., cancelled: _Optional[bool] = ..., blocked_by: _Optional[str] = ...) -> None: ...

class CancelRequest(_message.Message):
    __slots__ = ("id", "tag", "serial")
    ID_FIELD_NUMBER: _ClassVar[int]
    TAG_FIELD_NUMBER: _ClassVar[int]
    SERIAL_FIELD_NUMBER: _ClassVar[int]
    id: str
    tag: str
    serial: int
    def __init__(self, id: _Optional[str] = ..., tag: _Optional[str] = ..., serial: _Optional[int] = ...) -> None: ...

class CancelResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class IdentifyRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class IdentifyResponse(_message.Message):
    __slots__ = ("cluster_id", "free_bytes", "health", "generation")
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    FREE_BYTES_FIELD_NUMBER: _ClassVar[int]
    HEALTH_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    cluster_id: int
    free_bytes: int
    health: ClusterHealth
    generation: int
    def __init__(self, cluster_id: _Optional[int] = ..., free_bytes: _Optional[int] = ..., health: _Optional[_Union[ClusterHealth, _Mapping]] = ..., generation: _Optional[int] = ...) -> None: ...

class ClusterHealth(_message.Message):
    __slots__ = ("voters", "spare_voters", "unavailable", "split", "certificate_expiry_unix", "certificate_node", "wrong_clocks", "time_unix_ms")
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    SPARE_VOTERS_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABLE_FIELD_NUMBER: _ClassVar[int]
    SPLIT_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_EXPIRY_UNIX_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_NODE_FIELD_NUMBER: _ClassVar[int]
    WRONG_CLOCKS_FIELD_NUMBER: _ClassVar[int]
    TIME_UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    voters: int
    spare_voters: int
    unavailable: _containers.RepeatedCompositeFieldContainer[UnavailableVoter]
    split: bool
    certificate_expiry_unix: int
    certificate_node: str
    wrong_clocks: _containers.RepeatedScalarFieldContainer[str]
    time_unix_ms: int
    def __init__(self, voters: _Optional[int] = ..., spare_voters: _Optional[int] = ..., unavailable: _Optional[_Iterable[_Union[UnavailableVoter, _Mapping]]] = ..., split: _Optional[bool] = ..., certificate_expiry_unix: _Optional[int] = ..., certificate_node: _Optional[str] = ..., wrong_clocks: _Optional[_Iterable[str]] = ..., time_unix_ms: _Optional[int] = ...) -> None: ...

class UnavailableVoter(_message.Message):
    __slots__ = ("id", "full", "lasting")
    ID_FIELD_NUMBER: _ClassVar[int]
    FULL_FIELD_NUMBER: _ClassVar[int]
    LASTING_FIELD_NUMBER: _ClassVar[int]
    id: str
    full: bool
    lasting: bool
    def __init__(self, id: _Optional[str] = ..., full: _Optional[bool] = ..., lasting: _Optional[bool] = ...) -> None: ...
