/* SPDX-License-Identifier: MIT */
/*
 * math: sin(), exp(), log() and their like, the same on every machine.
 *
 * The C library has several versions of them and takes the one that suits the processor:
 * with fused multiply-add the last bit of a result is sometimes another.  An INSERT with
 * sin(x) would then write different rows on different nodes, and an index on such an
 * expression would not be found by a reader elsewhere.
 *
 * So each result is the correctly rounded one, of which there is only one.  A long double
 * nearly always tells it: it has eleven bits more than are needed.  If these bits are too
 * close to the middle between two doubles to be sure, 113 bits decide, which are computed
 * with integers.
 */
#include <stdbool.h>
#include <stdint.h>
#include <float.h>
#include <math.h>
#include <stddef.h>

#include "core/db/sql/math.h"
#include "core/db/sql/weight.h"

#if LDBL_MANT_DIG == 113
typedef long double quad;
#define QUAD(name) name##l
#else
__extension__ typedef __float128 quad;
#define QUAD(name)    name##f128
/* glibc has them for every compiler, and declares them for some. */
#define DECLARE(name) quad QUAD(name)(quad);
DECLARE(acos)
DECLARE(acosh)
DECLARE(asin)
DECLARE(asinh)
DECLARE(atan)
DECLARE(atanh)
DECLARE(cos)
DECLARE(cosh)
DECLARE(exp)
DECLARE(log)
DECLARE(log10)
DECLARE(log2)
DECLARE(sin)
DECLARE(sinh)
DECLARE(tan)
DECLARE(tanh)
quad QUAD(atan2)(quad, quad);
quad QUAD(pow)(quad, quad);
#endif

/* glibc's manual lists errors of up to 6 units in the last place; this allows for 32. */
static const long double DOUBT = 32 * LDBL_EPSILON;

/* Is r, give or take its error, one double? */
static bool math_sure(long double r)
{
    return (double)(r - r * DOUBT) == (double)(r + r * DOUBT);
}

#define ONE(name)                                                                        \
    static double name##_of(double x)                                                    \
    {                                                                                    \
        long double r = name##l(x);                                                      \
        return math_sure(r) ? (double)r : (double)QUAD(name)(x);                         \
    }
#define TWO(name)                                                                        \
    static double name##_of(double x, double y)                                          \
    {                                                                                    \
        long double r = name##l(x, y);                                                   \
        return math_sure(r) ? (double)r : (double)QUAD(name)(x, y);                      \
    }
ONE(acos)
ONE(acosh)
ONE(asin)
ONE(asinh)
ONE(atan)
ONE(atanh)
ONE(cos)
ONE(cosh)
ONE(exp)
ONE(log)
ONE(log10)
ONE(log2)
ONE(sin)
ONE(sinh)
ONE(tan)
ONE(tanh)
TWO(atan2)
TWO(pow)

/* Exact anyway; but some C libraries go on by one bit at a time, of two thousand. */
static double math_mod_of(double x, double y)
{
    enum { BIT = 3 }; /* is as much work as so many bytes */
    int of_x = 0, of_y = 0;

    if (isfinite(x)) (void)frexp(x, &of_x);
    if (isfinite(y)) (void)frexp(y, &of_y);
    if (of_x > of_y) weight_little((uint64_t)(of_x - of_y) * BIT);
    return fmod(x, y);
}

struct function {
    const char *name;
    double (*one)(double);
    double (*two)(double, double);
    bool logarithm; /* NULL unless above zero (https://sqlite.org/lang_mathfunc.html) */
};
static const struct function functions[] = {
    {"acos", acos_of, NULL, false},    {"acosh", acosh_of, NULL, false},
    {"asin", asin_of, NULL, false},    {"asinh", asinh_of, NULL, false},
    {"atan", atan_of, NULL, false},    {"atanh", atanh_of, NULL, false},
    {"cos", cos_of, NULL, false},      {"cosh", cosh_of, NULL, false},
    {"exp", exp_of, NULL, false},      {"sin", sin_of, NULL, false},
    {"sinh", sinh_of, NULL, false},    {"tan", tan_of, NULL, false},
    {"tanh", tanh_of, NULL, false},    {"ln", log_of, NULL, true},
    {"log", log10_of, NULL, true},     {"log10", log10_of, NULL, true},
    {"log2", log2_of, NULL, true},     {"atan2", NULL, atan2_of, false},
    {"pow", NULL, pow_of, false},      {"power", NULL, pow_of, false},
    {"mod", NULL, math_mod_of, false},
};

static bool math_number(sqlite3_value *v, double *out)
{
    int type = sqlite3_value_numeric_type(v);

    *out = sqlite3_value_double(v);
    return type == SQLITE_INTEGER || type == SQLITE_FLOAT;
}

/* Whether 113 bits are needed depends on the machine, so each call counts as if they often were. */
static void math_count(const struct function *f)
{
    enum { OF_ONE = 1024, OF_TWO = 4096 }; /* bytes of work */

    if (f && f->two == math_mod_of) return;
    weight_little(f && f->one ? OF_ONE : OF_TWO);
}

static void math_call(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    const struct function *f = sqlite3_user_data(ctx);
    double x, y = 0;

    if (!math_number(argv[0], &x) || (argc > 1 && !math_number(argv[1], &y))) return;
    if (f->logarithm && x <= 0) return;
    math_count(f);
    sqlite3_result_double(ctx, f->two ? f->two(x, y) : f->one(x));
}

/* log(B, X) */
static void math_log_to_base(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    double base, x;

    (void)argc;
    if (!math_number(argv[0], &base) || !math_number(argv[1], &x) || base <= 0 || x <= 0)
        return;
    math_count(NULL);
    base = log_of(base);
    if (base != 0) sqlite3_result_double(ctx, log_of(x) / base);
}

int math_register(sqlite3 *sqlite)
{
    enum { FLAGS = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS };
    int rc = sqlite3_create_function_v2(sqlite, "log", 2, FLAGS, NULL, math_log_to_base,
                                        NULL, NULL, NULL);

    for (size_t i = 0; i < sizeof functions / sizeof *functions && rc == SQLITE_OK; i++)
        rc = sqlite3_create_function_v2(
            sqlite, functions[i].name, functions[i].two ? 2 : 1, FLAGS,
            (void *)(uintptr_t)&functions[i], math_call, NULL, NULL, NULL);
    return rc;
}
