"""Django's own tests of the ORM, migrations and transactions, on the backend rqlited.django."""
import re

import pytest
from conftest import PATIENCE
from django_fixtures import django, url  # noqa: F401 (fixture)

QUICK = "aggregation basic dates datetimes get_or_create transaction_hooks transactions"
ROW_LOCKS = "get_or_create select_for_update transaction_hooks transactions"
# Small groups, because each transaction copies the schema of all their models.
OTHERS = [
    "aggregation_regress annotations bulk_create composite_pk custom_columns custom_lookups custom_managers custom_methods custom_pk",
    "backends db_utils inspectdb introspection",
    "constraints indexes model_indexes schema",
    "datatypes db_functions expressions expressions_case expressions_window timezones",
    "defer defer_regress delete delete_regress distinct_on_fields empty extra_regress field_defaults field_subclassing filtered_relation",
    "fixtures fixtures_model_package fixtures_regress multiple_database serializers",
    "force_insert_update foreign_object from_db_value generic_relations generic_relations_regress get_earliest_or_latest "
    "get_object_or_404 known_related_objects lookup",
    "m2m_and_m2o m2m_intermediary m2m_multiple m2m_recursive m2m_regress m2m_signals m2m_through m2m_through_regress m2o_recursive "
    "managers_regress many_to_many many_to_one many_to_one_null max_lengths",
    "migrate_signals migration_test_data_persistence migrations migrations2",
    "model_fields validation",
    "model_inheritance model_inheritance_regress model_options model_package model_regress mutually_referential nested_foreign_keys "
    "null_fk null_fk_ordering null_queries one_to_one or_lookups order_with_respect_to ordering",
    "prefetch_related proxy_model_inheritance proxy_models queryset_pickle raw_query reserved_names reverse_lookup save_delete_hooks",
    "queries xor_lookups",
    "async contenttypes_tests select_for_update select_related select_related_onetoone select_related_regress signals string_lookup "
    "swappable_models unmanaged_models update update_only_fields",
    "inline_formsets model_forms model_formsets model_formsets_regress pagination sessions_tests",
    "admin_changelist admin_filters admin_views",
]

EXCLUDED = {
    "they count the word 'extract' in the SQL, which uses strftime()": " ".join(
        f"db_functions.datetime.test_extract_trunc.{case}.test_extract_year_{lookup}_lookup"
        for case in ("DateFunctionTests", "DateFunctionWithTimeZoneTests") for lookup in ("exact", "greaterthan", "lessthan")),
    "they expect BEGIN instead of BEGIN IMMEDIATE": """
        backends.base.test_base.DatabaseWrapperLoggingTests.test_commit_debug_log
        backends.sqlite.tests.TestTransactionMode.test_default_transaction_mode""",
    "it expects FOR UPDATE as a clause instead of a comment": "select_for_update.tests.SelectForUpdateTests.test_for_update_after_from",
    "it expects that select_for_update() does not lock an absent row":
        "get_or_create.tests.UpdateOrCreateTransactionTests.test_creation_in_transaction",
    "it times Django's XML parser, without a database": "serializers.test_deserialization.TestDeserializer.test_crafted_xml_performance",
    "Django 5.2 fails it on Python 3.15, without a database":
        "admin_views.test_templatetags.AdminTemplateTagsTest.test_inclusion_admin_node_deferred_annotation",
    "it counts protobuf's descriptors as leaked objects": "select_related.tests.SelectRelatedTests.test_select_related_memory_leak",
    "it expects a probe for JSON functions, which every server has":
        "backends.sqlite.test_features.FeaturesTests.test_supports_json_field_operational_error",
}


@pytest.mark.parametrize("modules, level", [
    (QUICK, ""), *(pytest.param(group, "", marks=pytest.mark.soak) for group in OTHERS),
    *(pytest.param(group, "read_committed", marks=pytest.mark.soak) for group in (ROW_LOCKS, "aggregation basic dates datetimes", *OTHERS)),
], ids=lambda words: words.partition(" ")[0] or "default")
def test_djangos_tests_pass(django, make_node, modules, level):
    production, default, other = (make_node().start() for _ in range(3))
    report = django.run(django.tests / "runtests.py", "--settings=backend_suite_settings", "--noinput", "--parallel=1", *modules.split(),
                        status=None, timeout=20 * PATIENCE, ISOLATION_LEVEL=level,
                        PRODUCTION_URL=url(production), DEFAULT_URL=url(default), OTHER_URL=url(other))
    print(report)
    failed = set(re.findall(r"^(?:ERROR|FAIL|UNEXPECTED SUCCESS): \w+ \(([\w.]+)\)", report, re.M))
    assert re.search(r"^Ran \d{3,} tests", report, re.M)
    assert failed <= {name for names in EXCLUDED.values() for name in names.split()}
    assert failed or re.search("^OK", report, re.M)
    assert [node.one("SELECT count(*) FROM sqlite_master WHERE name NOT LIKE 'sqlite%'") for node in (production, default, other)] == [0] * 3
