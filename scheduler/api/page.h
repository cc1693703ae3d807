/* page.h - the files of scheduler/dashboard, compiled in (cmake/embed.cmake). */
#ifndef PR_SCHEDULER_API_PAGE_H
#define PR_SCHEDULER_API_PAGE_H

#include "common/base/embedded.h"

extern const struct pr_embedded sched_page_index_html, sched_page_app_css, sched_page_icon_svg, sched_page_openapi_json,
    sched_page_app_js, sched_page_base_js, sched_page_overview_js, sched_page_destination_js, sched_page_messages_js,
    sched_page_cluster_js, sched_page_tenants_js, sched_page_objects_js, sched_page_forms_js, sched_page_pace_js;
extern const struct pr_embedded sched_deliverability_page_css, sched_deliverability_page_js, sched_deliverability_view_js,
    sched_deliverability_rates_js, sched_deliverability_charts_js, sched_deliverability_panels_js,
    sched_deliverability_ranking_js, sched_deliverability_progress_js, sched_deliverability_events_js, sched_deliverability_limits_js,
    sched_library_chart_min_js;

#endif
