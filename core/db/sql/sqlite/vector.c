/* SPDX-License-Identifier: MIT */
/*
 * libSQL's vector values and their functions [vectors#functions].
 */

enum { VECTOR_DIMENSIONS_MAX = 65536, VECTOR_NUMBER_MAX = 400 };
/* Converting one number takes about as long as copying so many bytes. */
enum { VECTOR_PARSE_WORK = 128, VECTOR_PRINT_WORK = 256 };

#define VECTOR_INDEX_FUNCTION "libsql_vector_idx"
#define VECTOR_ONLY_FLOAT32   " is not supported; use vector32() and F32_BLOB"

/* --- values -------------------------------------------------------------------------- */

struct vector_parsed {
    int dimensions;
    float numbers[];
};

struct vector_value {
    struct vector vector;
    struct vector_parsed *owned; /* for sqlite3_free(); NULL if the data is borrowed */
    char error[128];
};

static int vector_fail(struct vector_value *v, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    sqlite3_vsnprintf(sizeof v->error, v->error, format, arguments);
    va_end(arguments);
    return SQLITE_ERROR;
}

static int vector_fail_too_long(struct vector_value *v)
{
    return vector_fail(v, "vector: more than %d dimensions", VECTOR_DIMENSIONS_MAX);
}

/* The last byte of a blob of odd length is libSQL's number for its type. */
static int vector_read_blob(struct vector_value *v, const u8 *data, int bytes)
{
    enum { FLOAT32 = 1 };
    static const char *const other_types[] = {
        [2] = "FLOAT64", "FLOAT1BIT", "FLOAT8", "FLOAT16", "FLOATB16"};
    int type = bytes % 2 ? data[--bytes] : FLOAT32;

    if (type < ArraySize(other_types) && other_types[type])
        return vector_fail(v, "vector: the type %s" VECTOR_ONLY_FLOAT32,
                           other_types[type]);
    if (type != FLOAT32 || bytes % sizeof(float))
        return vector_fail(v, "vector: a blob must have 4 bytes for each dimension");
    v->vector = (struct vector){data, bytes / (int)sizeof(float)};
    return v->vector.dimensions > VECTOR_DIMENSIONS_MAX ? vector_fail_too_long(v)
                                                        : SQLITE_OK;
}

static const char *vector_skip_space(const char *text)
{
    while (sqlite3Isspace(*text)) text++;
    return text;
}

static bool vector_parse_number(const char *text, size_t len, float *out)
{
    char terminated[VECTOR_NUMBER_MAX + 1];
    double number;

    if (len > VECTOR_NUMBER_MAX) return false;
    memcpy(terminated, text, len);
    terminated[len] = '\0';
    if (sqlite3AtoF(terminated, &number) <= 0) return false;
    *out = (float)number;
    return true;
}

static int vector_read_text(struct vector_value *v, const char *text, const char *end)
{
    const char *first = vector_skip_space(text), *last = end - 1;

    while (last > first && sqlite3Isspace(*last)) last--;
    if (*first != '[' || *last != ']')
        return vector_fail(v, "vector: text must have the form [1,2]");
    if (vector_skip_space(first + 1) == last) return SQLITE_OK;

    int n = 1;

    for (const char *at = first; at < last; at++) n += *at == ',';
    if (n > VECTOR_DIMENSIONS_MAX) return vector_fail_too_long(v);
    work_on((u64)n * VECTOR_PARSE_WORK);
    v->owned = sqlite3_malloc64(sizeof *v->owned + n * sizeof(float));
    if (!v->owned) return SQLITE_NOMEM;
    v->owned->dimensions = n;
    for (int i = 0; i < n; i++) {
        const char *number = vector_skip_space(first + 1);

        first = number + strcspn(number, ",]");
        if ((i < n - 1 ? *first != ',' : first != last) ||
            !vector_parse_number(number, (size_t)(first - number), &v->owned->numbers[i]))
            return vector_fail(v, "vector: invalid number at position %d", i);
    }
    v->vector = (struct vector){(const u8 *)v->owned->numbers, n};
    return SQLITE_OK;
}

/* SQLITE_ERROR sets v->error. The caller frees v->owned, also after a failure. */
static int vector_read(struct vector_value *v, sqlite3_value *from)
{
    int type = sqlite3_value_type(from);

    v->vector = (struct vector){(const u8 *)"", 0};
    v->owned = NULL;
    if (type != SQLITE_BLOB && type != SQLITE_TEXT)
        return vector_fail(v, "vector: expected a blob or text, but got %s",
                           type == SQLITE_NULL ? "NULL" : "a number");
    if (type == SQLITE_BLOB && sqlite3_value_bytes(from) == 0) return SQLITE_OK;
    const void *data =
        type == SQLITE_BLOB ? sqlite3_value_blob(from) : sqlite3_value_text(from);

    if (!data) return SQLITE_NOMEM;
    return type == SQLITE_BLOB ? vector_read_blob(v, data, from->n)
                               : vector_read_text(v, data, (const char *)data + from->n);
}

static int vector_require_dimensions(struct vector_value *v, i64 dimensions)
{
    if (v->vector.dimensions == dimensions) return SQLITE_OK;
    return vector_fail(v, "vector: dimensions are different: %d != %lld",
                       v->vector.dimensions, dimensions);
}

/* --- functions ----------------------------------------------------------------------- */

/* Frees v, and makes a failure the function's result. */
static void vector_finish(sqlite3_context *context, struct vector_value *v, int rc)
{
    if (rc == SQLITE_NOMEM)
        sqlite3_result_error_nomem(context);
    else if (rc != SQLITE_OK)
        sqlite3_result_error(context, v->error, -1);
    sqlite3_free(v->owned);
}

/* Other functions take such text, because rows may hold it. */
static int vector_require_finite(struct vector_value *v)
{
    for (int i = 0; v->owned && i < v->owned->dimensions; i++)
        if (isinf(v->owned->numbers[i]))
            return vector_fail(v, "vector: invalid number at position %d", i);
    return SQLITE_OK;
}

static void vector_to_blob(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    struct vector_value v;
    int rc = vector_read(&v, argv[0]);

    (void)argc;
    if (rc == SQLITE_OK) rc = vector_require_finite(&v);
    if (rc == SQLITE_OK)
        sqlite3_result_blob(context, v.vector.data,
                            v.vector.dimensions * (int)sizeof(float), SQLITE_TRANSIENT);
    vector_finish(context, &v, rc);
}

static void vector_print(sqlite3_context *context, struct vector v)
{
    sqlite3 *db = sqlite3_context_db_handle(context);
    sqlite3_str text;

    work_on((u64)v.dimensions * VECTOR_PRINT_WORK);
    sqlite3StrAccumInit(&text, db, NULL, 0, db->aLimit[SQLITE_LIMIT_LENGTH]);
    sqlite3_str_appendchar(&text, 1, '[');
    for (int i = 0; i < v.dimensions; i++) {
        float number;

        memcpy(&number, v.data + i * sizeof number, sizeof number);
        sqlite3_str_appendf(&text, i ? ",%g" : "%g", number == 0 ? 0.0 : number);
    }
    sqlite3_str_appendchar(&text, 1, ']');
    sqlite3_result_str(context, &text, SQLITE_XFER);
}

static void vector_to_text(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    struct vector_value v;
    int rc = vector_read(&v, argv[0]);

    (void)argc;
    if (rc == SQLITE_OK) vector_print(context, v.vector);
    vector_finish(context, &v, rc);
}

/* Text that is constant in the statement is parsed only once (vector_finish_argument()). */
static int vector_read_argument(sqlite3_context *context, struct vector_value *v, int i)
{
    const struct vector_parsed *kept = sqlite3_get_auxdata(context, i);

    if (!kept) return vector_read(v, context->argv[i]);
    work_on(kept->dimensions * sizeof(float));
    v->vector = (struct vector){(const u8 *)kept->numbers, kept->dimensions};
    v->owned = NULL;
    return SQLITE_OK;
}

static void vector_finish_argument(sqlite3_context *context, struct vector_value *v,
                                   int i, int rc)
{
    if (rc != SQLITE_OK)
        vector_finish(context, v, rc);
    else if (v->owned)
        sqlite3_set_auxdata(context, i, v->owned, sqlite3_free);
}

static void vector_distance(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    enum vector_metric metric = SQLITE_PTR_TO_INT(sqlite3_user_data(context));
    struct vector_value a, b;
    int a_rc = vector_read_argument(context, &a, 0);
    int b_rc = vector_read_argument(context, &b, 1);

    (void)argc, (void)argv;
    if (a_rc == SQLITE_OK && b_rc == SQLITE_OK)
        a_rc = vector_require_dimensions(&a, b.vector.dimensions);
    if (a_rc == SQLITE_OK && b_rc == SQLITE_OK) {
        float distance =
            metric == VECTOR_L2
                ? vector_l2(a.vector, b.vector)
                : vector_cosine(a.vector, b.vector, vector_squared_length(b.vector));

        sqlite3_result_double(context, distance);
    }
    vector_finish_argument(context, &b, 1, b_rc);
    vector_finish_argument(context, &a, 0, a_rc);
}

/* The key of a vector index, which is always NULL. vector_index.c appends the column's
 * dimensions to the arguments. */
static void vector_check_key(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    if (argc == 0 || sqlite3_value_type(argv[0]) == SQLITE_NULL) return;
    struct vector_value v;
    int rc = vector_read(&v, argv[0]);

    if (rc == SQLITE_OK && sqlite3_value_type(argv[argc - 1]) == SQLITE_INTEGER)
        rc = vector_require_dimensions(&v, sqlite3_value_int64(argv[argc - 1]));
    vector_finish(context, &v, rc);
}

static void vector_refuse_type(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    struct vector_value v = {0};

    (void)argc, (void)argv;
    vector_finish(context, &v,
                  vector_fail(&v, "%s()" VECTOR_ONLY_FLOAT32, context->pFunc->zName));
}
